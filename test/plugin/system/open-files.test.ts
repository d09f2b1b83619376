// How the limit of open files is divided.
import test from 'ava'
import { limitClients, limitUnfinished } from '../../../plugin/system/open-files.ts'

test('three quarters of the files are for clients, up to the configured number', (t) => {
  const told: string[] = []
  const line = (_fields: object, text: string) => void told.push(text)
  const logger = { debug: line, info: line, warn: line, error: line }
  t.is(limitClients(10_000, logger, 20_000), 10_000)
  t.is(limitClients(10_000, logger, Number.POSITIVE_INFINITY), 10_000)
  t.deepEqual(told, [])
  t.is(limitClients(10_000, logger, 1_024), 768)
  t.regex(told[0]!, /^this process may open 1024 files, so it accepts 768 clients instead of 10000/)
})

test('connections that cannot be used yet take few of the files', (t) => {
  t.deepEqual(limitUnfinished(1_024), { places: 64, placesInRush: 64 })
  t.deepEqual(limitUnfinished(Number.POSITIVE_INFINITY), { places: 1_000, placesInRush: 10_000 })
  t.deepEqual(limitUnfinished(3), { places: 1, placesInRush: 1 })
})
