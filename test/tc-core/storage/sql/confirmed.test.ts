// Rows that a primary shows count only once its standby has them.
import test from 'ava'
import { ConfirmedKeys } from '../../../../tc-core/storage/sql/confirmed.ts'

test('safety rule 2: a read waits for the standby if even one of its rows is new, and only then', async (t) => {
  const confirmed = new ConfirmedKeys()
  confirmed.add('own')
  const waits = []
  for (const keys of [[], ['own'], ['own', 'other'], ['other', 'own']]) {
    let commits = 0
    await confirmed.confirm({ set: async () => commits++ } as never, keys)
    waits.push(commits)
  }
  t.deepEqual(waits, [0, 0, 1, 0])
})
