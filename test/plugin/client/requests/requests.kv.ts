// Generated requests get from XA what a plain pool gives, or a clear error. SEED and PROGRAMS choose others.
//
// This generates the work inside one request: parallel and nested local transactions, locks and settings in many
// spellings, streams that fail, early replies, and borrowers that skip their release. Each program runs on a plain
// pool and with XA, on PostgreSQL and MySQL.
// XA must give the same result, or a clear error with nothing committed. Programs that the manual allows must
// succeed. Afterwards, every connection must be back and clean. With XA, the program overwrites its arguments after
// each call. It also runs with a caller that hangs up: every tenth program at each of its steps, the others at one.
//
// If a case is refused, the judge also runs it with the client in ../released.ts, which it takes from the git history.
// If that gets it right in every round, the test fails, unless memory.ts lists the change as intended.
import test from 'ava'
import { startMySql, startPostgres } from '../../../support/databases.ts'
import { runs } from '../../../support/runs.ts'
import { random } from '../../../tc-core/core/random.ts'
import { createJudge } from './judge.ts'
import { createMemory } from './memory.ts'
import { generate, show } from './program.ts'

const { SEED = 1, PROGRAMS = runs(25, 2_000), MYSQLD } = process.env
const SERVERS = { PostgreSQL: startPostgres, ...(MYSQLD && { MySQL: () => startMySql(MYSQLD) }) }

const RULES = {
  xa: 'generated requests get what a plain pool gives, or a clear error',
  at: 'in AT mode, generated requests leave nothing behind after a hang-up'
}

for (const [product, start] of Object.entries(SERVERS))
  for (const mode of ['xa', 'at'] as const) {
    test.serial(`${product}: ${RULES[mode]}`, async (t) => {
      t.timeout(3_600_000)
      const server = await start()
      t.teardown(() => server.stop())
      const judge = createJudge(t, server, undefined, mode)
      const remember = createMemory(t, server, judge)
      const [ends, failures]: [string[], string[]] = [[], []]
      let hangUps = 0
      for (let seed = Number(SEED); ends.length < Number(PROGRAMS) && failures.length < 25; seed++) {
        const program = generate(seed, server.dialect)
        const verdict = await judge(program, (steps) => {
          const chosen = seed % 10 === 0 ? [...Array(steps).keys()] : [random(-seed).below(steps)]
          hangUps += chosen.length
          return chosen
        })
        const faults = [...verdict.faults, ...(await remember(program, verdict))]
        if (faults.length > 0) failures.push(`seed ${seed}: ${faults.join('; ')}\n  ${show(program.body)}`)
        ends.push(verdict.end)
      }
      t.log(Array.from(Map.groupBy(ends, String), ([end, { length }]) => `${length} ${end}`).join(', '))
      t.log(`${hangUps} runs with a hang-up`)
      t.is(failures.length, 0, failures.join('\n'))
    })
  }
