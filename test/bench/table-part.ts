// The options and the result file of a benchmark whose result is one table.
import { parseArgs } from 'node:util'
import { positive } from './arguments.ts'
import { describeSetup } from './peer-side.ts'
import { addMeasured, type Table, type WorkloadResult } from './results.ts'
import { DATA } from './servers.ts'
import { checkPublishable } from './warm-up.ts'

export function tablePart(part: string, args: string[], seconds = 10) {
  const { values } = parseArgs({
    args,
    options: {
      seconds: { type: 'string', default: String(seconds) },
      'max-warmup': { type: 'string', default: '600' },
      publish: { type: 'boolean', default: false }
    }
  })
  const machine = describeSetup()
  const { commit } = machine
  if (values.publish) checkPublishable(commit, [])
  return {
    seconds: positive(values.seconds),
    maxWarmup: positive(values['max-warmup']),
    save(table: Table, rounds: unknown, warmUps: WorkloadResult['warmUps'] = []): void {
      console.log([table.head, ...table.rows].map((row) => row.join(' | ')).join('\n'))
      const date = new Date().toISOString()
      const measured = { [part]: { date, commit, table, raw: { rounds, warmUps } } }
      addMeasured({ part, date, machine, sides: [] }, measured, DATA)
      if (!values.publish) return
      checkPublishable(commit, warmUps)
      addMeasured({ part, date, machine, sides: [] }, measured)
    }
  }
}
