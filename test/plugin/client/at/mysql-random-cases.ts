// Random statements over all kinds of columns of MySQL and MariaDB: after the rollback, the tables are the same byte for byte. SEED and RUNS choose other runs.
import * as fc from 'fast-check'
import { atTest } from './harness.ts'

// Each value is SQL.
const of = (...values: string[]) => fc.constantFrom(...values)
const texts = (...values: string[]) => of(...values.map((value) => `'${value}'`))
const hexOf = (bytes: Uint8Array | string) => `X'${Buffer.from(bytes).toString('hex')}'`
const bytes = fc.uint8Array({ maxLength: 12 }).map(hexOf)
const text = fc
  .oneof(
    fc.string({ unit: 'binary', maxLength: 8 }),
    fc.string({ unit: fc.constantFrom(...'"\\x,-\' \n;\0'), maxLength: 6 }),
    fc.constantFrom('NULL', '', '\\x41', '\\xff', 'a ')
  )
  .map((one) => `_utf8mb4 ${hexOf(one)}`)
const finite = { noNaN: true, noDefaultInfinity: true }
const scientific = (n: number) => (Object.is(n, -0) ? '-0e0' : n.toExponential())
const double = fc.double(finite).map(scientific)
const timeBetween = (min: string, max: string) =>
  fc
    .date({ min: new Date(min), max: new Date(max), noInvalidDate: true })
    .map((date) => `'${date.toISOString().replace('T', ' ').replace('Z', '123')}'`)
const time = fc.oneof(timeBetween('0001-01-01', '9999-01-01'), texts('0000-00-00', '2020-00-00', '2021-02-31'))
const moment = fc.oneof(timeBetween('1970-01-03', '2038-01-01'), texts('0000-00-00'))
const integer = fc.bigInt(-(2n ** 63n), 2n ** 64n - 1n).map(String)
const shape = (...shapes: string[]) => of(...shapes.map((one) => `ST_GeomFromText('${one}', 3857)`))

const COMMON: Record<string, fc.Arbitrary<string>> = {
  'TINYINT(1)': of('-128', '0', '2'),
  'SMALLINT(5) ZEROFILL': of('7', '65535'),
  MEDIUMINT: integer,
  BIGINT: integer,
  'BIGINT UNSIGNED': integer,
  'DECIMAL(65, 30)': fc.oneof(
    integer,
    of('1.5', '-0.000000000000000000000000000001', `${'9'.repeat(35)}.${'9'.repeat(30)}`)
  ),
  FLOAT: fc.float(finite).map(scientific),
  'FLOAT(9, 3)': of('1.1', '-99999.999', '123456.789'),
  DOUBLE: double,
  'DOUBLE(20, 4)': of('0.1', '1234567890123.4567'),
  'BIT(1)': of('0', '1'),
  'BIT(64)': fc.bigInt(0n, 2n ** 64n - 1n).map(String),
  YEAR: of('0', '1901', '2000', '2155'),
  DATE: time,
  DATETIME: time,
  'DATETIME(6)': time,
  'DATETIME(3) ON UPDATE CURRENT_TIMESTAMP(3)': time,
  'TIMESTAMP NULL': moment,
  'TIMESTAMP(6) NULL ON UPDATE CURRENT_TIMESTAMP(6)': moment,
  'TIME(6)': texts('-838:59:59', '-00:00:00.000001', '24:00:00.5'),
  'CHAR(10) CHARSET utf8mb4': text,
  'VARCHAR(20) CHARSET utf8mb4': fc.oneof(text, bytes, of("X'eda080'")),
  'VARCHAR(20) CHARSET utf8mb3': text,
  'VARCHAR(20) CHARSET latin1': bytes,
  'VARCHAR(20) CHARSET ascii': bytes,
  'VARCHAR(20) CHARSET gbk': fc.oneof(bytes, text),
  'VARCHAR(20) CHARSET cp932': fc.oneof(bytes, of("X'8790'", "X'81e0'")),
  'VARCHAR(20) CHARSET utf16': text,
  'LONGTEXT CHARSET utf8mb4': text,
  'BINARY(4)': bytes,
  'VARBINARY(20)': bytes,
  BLOB: bytes,
  "ENUM('2', '1', '', 'é') CHARSET latin1": fc.oneof(texts('1', '2', '', 'é', 'other'), of('0')),
  "SET('b', 'a', '1') CHARSET utf8mb4": texts('', 'a,b', '1'),
  JSON: texts('null', ' {"b": 1,  "a": [2.50, -0.0, 1e300, 18446744073709551615]} ', '"é😀"', '""'),
  GEOMETRY: shape('POINT(0.1 -2)', 'GEOMETRYCOLLECTION(POINT(1 1), LINESTRING(0 0, 1 1))'),
  POLYGON: shape('POLYGON((0 0, 0.1 1, 2 2, 0 0))'),
  'INT INVISIBLE': of('1', '2')
}
const MARIADB = {
  UUID: fc.uuid({ version: [1, 4] }).map((one) => `'${one}'`),
  INET6: texts('::1', '::ffff:10.0.0.1'),
  'TEXT COMPRESSED CHARSET utf8mb4': text
}
const MYSQL_9 = { 'VECTOR(2)': of("STRING_TO_VECTOR('[0.1, -2]')") }

const schemaOf = (types: string[]) => `
  CREATE TABLE wide (id INT AUTO_INCREMENT PRIMARY KEY, place INT UNIQUE, ${types.map((type, i) => `c${i} ${type}`)},
    kept BIGINT AS (place * 2) STORED, computed BIGINT AS (place + 1) VIRTUAL);
  CREATE TABLE part (id FLOAT, sub VARCHAR(20) CHARSET utf8mb4, raw VARBINARY(20), at TIMESTAMP(6) DEFAULT '2020-01-01', wide INT,
    PRIMARY KEY (id, sub, raw, at), FOREIGN KEY (wide) REFERENCES wide (id))`

function statementOf(columns: fc.Arbitrary<string>[]): fc.Arbitrary<string> {
  const id = fc.integer({ min: 0, max: 6 })
  const names = columns.map((_, i) => `c${i}`)
  const row = fc.tuple(id, id, ...columns.map((values) => fc.option(values, { nil: 'NULL' })))
  const into = `INTO wide (id, place, ${names}) VALUES`
  const assignment = fc.oneof(...columns.map((values, i) => values.map((value) => `c${i} = ${value}`)))
  return fc.oneof(
    row.map(
      (values) => `INSERT ${into} (${values}) ON DUPLICATE KEY UPDATE ${names.map((c) => `${c} = VALUES(${c})`)}`
    ),
    fc.tuple(row, row).map(([a, b]) => `REPLACE ${into} (${a}), (${b})`),
    fc.tuple(row, row).map(([a, b]) => `INSERT IGNORE ${into} (${a}), (${b})`),
    fc.tuple(assignment, id).map(([set, a]) => `UPDATE wide SET ${set} WHERE id >= ${a}`),
    fc
      .tuple(id, text, bytes, moment, id)
      .map(
        ([a, sub, raw, at, b]) => `INSERT INTO part SELECT ${a}.1, ${sub}, ${raw}, ${at}, id FROM wide WHERE id = ${b}`
      ),
    fc
      .tuple(id, id)
      .chain(([a, b]) =>
        of(
          `UPDATE wide SET id = ${a} WHERE id = ${b}`,
          `UPDATE wide SET place = place + ${a} WHERE id >= ${b} ORDER BY place DESC`,
          `UPDATE wide SET place = place - 1 ORDER BY place LIMIT ${a}`,
          `UPDATE part SET sub = UPPER(sub), wide = ${a} WHERE id <= ${b}`,
          `UPDATE wide JOIN part ON part.wide = wide.id SET wide.c0 = ${a}, part.wide = NULL WHERE part.id > ${b}`,
          `DELETE FROM wide WHERE id BETWEEN ${a} AND ${b}`,
          `DELETE part FROM part JOIN wide ON part.wide = wide.id WHERE place > ${a}`
        )
      )
  )
}

/** The values of an image must not depend on these. */
const session = fc
  .tuple(of('+00:00', '-09:30', 'SYSTEM'), of('', ',NO_BACKSLASH_ESCAPES,ANSI_QUOTES'))
  .map(([zone, mode]) => `SET time_zone = '${zone}', sql_mode = 'ALLOW_INVALID_DATES,NO_AUTO_VALUE_ON_ZERO${mode}'`)

/** A statement that violates a constraint or has an invalid text is left out. */
async function runAll(connection: any, [settings, list]: [string, string[]]): Promise<void> {
  await connection.query(settings)
  await connection.query('BEGIN')
  for (const sql of list) {
    await connection.query(sql).catch((error: any) => {
      if (!/^2[23]/.test(error.sqlState) && ![1300, 1366].includes(error.errno)) throw error
    })
  }
  await connection.query('COMMIT')
}

atTest(
  'random statements over all types of columns are undone byte for byte',
  async (t, database) => {
    const [{ version }] = await database.sql('SELECT VERSION() AS version')
    const types = {
      ...COMMON,
      ...(version.includes('MariaDB') ? MARIADB : Number.parseInt(version, 10) >= 9 && MYSQL_9)
    }
    await database.migrate(schemaOf(Object.keys(types)))
    const service = await database.service()
    const branch = fc.tuple(session, fc.array(statementOf(Object.values(types)), { minLength: 1, maxLength: 12 }))
    let changed = 0
    const property = fc.property(branch, fc.array(branch, { minLength: 1, maxLength: 3 }), async (fill, branches) => {
      await database.sql('DELETE FROM part ORDER BY id LIMIT 1; DELETE IGNORE FROM wide WHERE id > 6')
      await service.onConnection((connection) => runAll(connection, fill))
      const before = await database.dump()
      const result = await service.rollBack(async () => {
        for (const one of branches) await service.onConnection((connection) => runAll(connection, one))
        if ((await database.dump()) !== before) changed++
      })
      if (result !== 'rolledBack') throw service.lines.findLast(({ fields }) => fields?.err)?.fields?.err
      const [was, is] = [before, await database.dump()].map((dump) => dump.split(/[,\n]/)) as [string[], string[]]
      const place = was.findIndex((value, i) => value !== is[i])
      if (place >= 0 || is.length > was.length) throw new Error(`value ${place} was ${was[place]}, and is ${is[place]}`)
    })
    const numRuns = Number(process.env.RUNS ?? 20)
    await fc.assert(property, {
      seed: Number(process.env.SEED ?? 1),
      numRuns,
      endOnFailure: true
    })
    t.true(changed > numRuns / 2)
  },
  'mysql'
)
