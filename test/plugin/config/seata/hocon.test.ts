// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are substitutions of HOCON
// What we accept of a format has that format's meaning, and a line that we drop is named.
import test from 'ava'
import { parseHocon } from '../../../../plugin/config/files/hocon.ts'
import { AS_HOCON, AS_YAML, readText } from './read.ts'

const VARIABLES: Record<string, string> = { SET: 'set', EMPTY: '', a: 'from outside' }
const parse = (text: string) => parseHocon(text, (name) => VARIABLES[name])

test('substitutions, null and later fields mean what HOCON says', (t) => {
  for (const [text, expected] of Object.entries({
    'a = 1\na = ${?UNSET}': { a: '1' },
    'a = 1\na = ${?EMPTY}': { a: '1' },
    'a = 1\na = ${?UNSET}${?OTHER}': { a: '1' },
    'a = 1\na = ${?SET}\na = ${?UNSET}': { a: 'set' },
    'b { c = 1 }\nb.c = ${?UNSET}\nb = ${?UNSET}': { 'b.c': '1' },
    'a = ${?UNSET}': {},
    'a = x${?UNSET} ${SET}"y"': { a: 'x sety' },
    'a = [1, ${?UNSET}, ${SET}]': { a: ['1', 'set'] },
    'b = ${a}\na = 1\na = ${a}2': { a: '12', b: '12' },
    'a = ${UNSET}\na = 1': { a: '1' },
    'a = 1\na = null\nb = "null"': { a: null, b: 'null' },
    'b { c = 1 }\nb = null\nb { d = 2 }': { 'b.d': '2' },
    'a = "${SET}"': { a: '${SET}' },
    'a =\n  """x""""': { a: 'x"' }
  })) {
    t.deepEqual(Object.fromEntries(parse(text)), expected, text)
    t.is(parse(text).length, Object.keys(expected).length, text)
  }
})

test('the rest of HOCON, and what it forbids, is refused with its line', (t) => {
  for (const [line, message] of Object.entries({
    'a += 2': /\+= is not supported/,
    'a+=2': /\+= is not supported/,
    'a = ${UNSET}': /\$\{UNSET\} has no value/,
    'a = x${secret}': /: a substitution has no value/,
    'a = ${SET:default}': /has only a name/,
    'a = ${block}': /whole block/,
    'a = ${b}, b = ${a}': /circle/,
    'a =': /a value is missing/,
    'a = "1" b = 2': /a second =/,
    'a == 1': /a second =/,
    'a = /b//c': /begins a comment/
  }))
    t.regex(t.throws(() => parse(`block { x = 1 }\n${line}`), { message })!.message, /^line 2: /, line)
})

test('an optional variable overrides the database only if it is set, also in a file with only our options', (t) => {
  const text = 'store { mode = db\n mode = ${?MODE}\n db.url = "jdbc:mysql://h/seata"\n file.dir = null }'
  t.like(readText(t, text, AS_HOCON), { config: { kv: 'mysql://h/seata' } })
  t.like(readText(t, text, { ...AS_HOCON, env: { MODE: 'file' } }), { config: { kv: 'sqlite:./data' } })
  const own = 'kv = "mysql://h/a"\nkv = ${?SEATA_SHOP}'
  t.like(readText(t, own, AS_HOCON).config, { kv: 'mysql://h/a' })
  const { config, warnings } = readText(t, own, { ...AS_HOCON, env: { SEATA_SHOP: 'mysql://h/b' } })
  t.deepEqual([config.kv, warnings], ['mysql://h/b', []])
})

test("each format refuses the other's placeholders", (t) => {
  const env = { DIR: '/data' }
  t.throws(() => readText(t, 'store.file.dir = "${DIR}/a"', { ...AS_HOCON, env }), { message: /within quotes/ })
  t.throws(() => readText(t, 'store.mode=${?MODE}'), { message: /syntax of HOCON/ })
})

test('a mistyped line is named, without a secret in it', (t) => {
  const warningsOf = (text: string, more = {}) => readText(t, text, { args: ['--host', '::'], ...more }).warnings.join()
  for (const [line, named] of Object.entries({
    'store.modedb': /^store.modedb in .* has no value/,
    'store.mode＝db': /^store.mode＝… in /,
    'store.db.mode=db': /^store.db.mode is not a known setting/,
    'store.db.password＝hunter2': /^store.db.password… in /,
    'store.db.passwordhunter=2': /^store.db.password… is not/,
    hunter2: /^a line that begins with h in /,
    'store.publicKey=\nstore.redis.password=\nseata.store=': /^$/
  }))
    t.regex(warningsOf(`server.servicePort=1\n${line}`), named, line)
  t.regex(warningsOf('seata:\n  server.service-port: 1\n  store: {mode:db}', AS_YAML), /^seata.store.mode:… in /)
})
