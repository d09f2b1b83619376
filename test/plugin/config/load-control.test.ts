// Load control is switched on by transaction name, in the same way everywhere.
import test from 'ava'
import { readArguments } from '../../../plugin/commands/common/arguments.ts'
import { configure } from '../../../plugin/config/config.ts'
import { ListedNames } from '../../../tc-core/base/transaction-names.ts'

const JAVA = 'purchase(java.lang.String, int)'
const NAMES = [JAVA, 'purchase()', 'purchases', 'POST /orders', 'POST /files/*', 'pay, then ship', 'int', '']
const chosenBy = ({ loadControl }: { loadControl: string }) => {
  const names = new ListedNames(loadControl)
  return NAMES.filter((name) => names.hasAll || names.find(name) !== undefined)
}

test('names may contain spaces and commas, and need no parameters', (t) => {
  for (const [loadControl, chosen] of [
    [undefined, []],
    [[], []],
    ['*', NAMES],
    ['purchase', [JAVA, 'purchase()']],
    ['purchase(java.lang.String,int)', [JAVA]],
    ['POST /orders; POST /files/*\n', ['POST /orders', 'POST /files/*']],
    [
      [JAVA, 'pay, then ship'],
      [JAVA, 'pay, then ship']
    ],
    ['Purchase, POST, pay', []]
  ] as const)
    t.deepEqual(chosenBy(configure({ loadControl }, 'plugin')), [...chosen], String(loadControl))
})

test('a name may have a limit, and the more exact name counts', (t) => {
  const names = new ListedNames(
    configure({ loadControl: ['purchase = 1', `${JAVA}=3`, 'POST /orders', 'int=0'] }, 'plugin').loadControl
  )
  const limits = NAMES.map((name) => names.limits.get(names.find(name)!))
  t.deepEqual(limits.slice(0, 4), [3, 1, undefined, 0])
  t.is(names.find('int'), undefined)
})

test('every command takes the flag and the variable', (t) => {
  const list = `${JAVA}, POST /orders`
  for (const command of ['start', 'node', 'gateway'] as const) {
    const env = { SEATA_KV: 'etcd://a:2379', SEATA_UPSTREAM: 'java:file://a:8091' }
    const byFlag = readArguments(command, ['--load-control', list], env)
    const byVariable = readArguments(command, [], { ...env, SEATA_LOAD_CONTROL: list })
    for (const { config } of [byFlag, byVariable]) t.deepEqual(chosenBy(config), [JAVA, 'POST /orders'])
  }
})

test('slips that would match nothing are refused', (t) => {
  const message =
    /loadControl is [^;]*, but must be transaction names with commas between them, each with an optional limit such as =1, \* for all, or empty for none$/
  for (const loadControl of [
    true,
    false,
    1,
    'true',
    'OFF',
    'all',
    'buy*',
    '*buy',
    'buy(int,',
    '["buy"]',
    '--peers',
    'buy=',
    'buy=1.5',
    'buy=-1',
    'buy=10001',
    '=1',
    '*=1',
    {}
  ])
    t.throws(() => configure({ loadControl }, 'plugin'), { message }, String(loadControl))
  t.throws(() => readArguments('start', ['--load-control'], {}), { message: /needs a value/ })
  t.throws(() => readArguments('start', ['--load-control', 'LICENSE', 'README.md'], {}), { message: /in quotes/ })
})

test('a gateway says that the option belongs to its nodes', (t) => {
  const { notes } = readArguments('gateway', ['--nodes', 'a:9091', '--load-control', '*'], {})
  t.regex(notes[0]!.text, /the nodes need it/)
})
