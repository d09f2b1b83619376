// The conformance suite: what a store must guarantee so that the log is safe on it. It runs for every engine, and users
// can run it for their own store.

import { SeataError } from '../base/errors.ts'
import { type Lane, type Storage, StorageError, ValueMissing, ValueTooLarge } from './common/port.ts'

/** Size of the largest value written here. Some engines accept far larger ones, which would only take time. */
const LARGE_BYTES = 2 * 1024 * 1024

export interface Check {
  readonly name: string
  /** What breaks if the store does not guarantee it. */
  readonly why: string
  /** Throws if the check fails. `open` opens another connection to the same data; `key` makes unique keys. */
  run(open: () => Promise<Storage>, key: (name: string) => string): Promise<void>
}

export const isWrongReply = (error: unknown): boolean => error instanceof StorageError && error.kind === 'replies'

/** The store gave no answer, which is different from a wrong one. */
export function isOutage(error: unknown): boolean {
  if (error instanceof ValueMissing || error instanceof ValueTooLarge || isWrongReply(error)) return false
  return error instanceof StorageError || (error instanceof SeataError && error.code === 'SEATA_STORE_OPEN_FAILED')
}

function expect(condition: boolean, what: string): void {
  if (!condition) throw new Error(what)
}

function same(a: Uint8Array | null, b: Uint8Array): boolean {
  return a !== null && Buffer.compare(a, b) === 0
}

const bytes = (text: string) => Buffer.from(text)

/**
 * Opens connections one after the other. On a busy machine, many TLS handshakes at once time out, which would look like
 * a broken guarantee.
 */
async function lanes(open: () => Promise<Storage>, count: number): Promise<Lane[]> {
  const opened: Lane[] = []
  for (let i = 0; i < count; i++) opened.push((await open()).lane(`check-${i}`))
  return opened
}

export const CHECKS: readonly Check[] = [
  {
    name: 'set-if-absent writes once',
    why: 'each index of the log must have exactly one writer',
    async run(open, key) {
      const [lane] = await lanes(open, 1)
      const k = key('once')
      expect((await lane!.setIfAbsent(k, bytes('first'))) === true, 'the first write was refused')
      expect((await lane!.setIfAbsent(k, bytes('second'))) === false, 'the second write was accepted')
      expect((await lane!.setIfAbsent(k, bytes('first'))) === false, 'the same bytes were written twice')
      expect(same(await lane!.get(k), bytes('first')), 'the value changed')
    }
  },
  {
    name: 'of many writers of one key exactly one is told that it wrote, and its value stands',
    why: 'otherwise two nodes could lead a fragment',
    async run(open, key) {
      const writers = await lanes(open, 8)
      for (let round = 0; round < 25; round++) {
        const k = key(`race-${round}`)
        const wrote = await Promise.all(writers.map((lane, i) => lane.setIfAbsent(k, bytes(`writer ${i}`))))
        const winners = wrote.flatMap((won, i) => (won ? [i] : []))
        expect(winners.length === 1, `${winners.length} writers were told that they succeeded`)
        for (const lane of writers)
          expect(
            same(await lane.get(k), bytes(`writer ${winners[0]}`)),
            'the value is not that of the successful writer'
          )
      }
    }
  },
  {
    name: 'a write after another value succeeds only while that value is there',
    why: 'otherwise a leader would not notice that the store has lost its earlier records',
    async run(open, key) {
      const [lane] = await lanes(open, 1)
      await lane!.setIfAbsent(key('earlier'), Buffer.from([7, 255, 255, 0]))
      const write = (name: string, earlier: string, ...prefix: number[]) =>
        lane!
          .setIfAbsent(key(name), bytes('later'), { key: key(earlier), prefix: Buffer.from(prefix) })
          .catch((error: unknown) => (isOutage(error) ? Promise.reject(error) : error))
      expect((await write('later', 'earlier', 7, 255)) === true, 'the write was refused')
      expect((await write('later', 'earlier', 7)) === false, 'the write was accepted twice')
      const others = [
        await write('later', 'absent', 7),
        await write('after-absent', 'absent', 7),
        await write('after-lower', 'earlier', 7, 254),
        await write('after-higher', 'earlier', 8)
      ]
      expect(
        others.every((outcome) => outcome instanceof ValueMissing),
        'a missing or different value was not noticed'
      )
    }
  },
  {
    name: 'a read that begins after a confirmed write sees it, over every connection',
    why: 'otherwise a replica could miss the last records of the log',
    async run(open, key) {
      const [writer, ...readers] = await lanes(open, 4)
      for (let i = 0; i < 50; i++) {
        const k = key(`seen-${i}`)
        await writer!.setIfAbsent(k, bytes(`${i}`))
        const values = await Promise.all(readers.map((reader) => reader.get(k)))
        expect(
          values.every((value) => same(value, bytes(`${i}`))),
          'a confirmed write was not seen'
        )
        const many = await Promise.all(readers.map((reader) => reader.getMany([k])))
        expect(
          many.every(([value]) => same(value ?? null, bytes(`${i}`))),
          'a confirmed write was not seen by a read of many'
        )
      }
    }
  },
  {
    name: 'what is called first on one lane takes effect first',
    why: 'a new leader checks its claim by later reads on the same connection',
    async run(open, key) {
      const [lane, other] = await lanes(open, 2)
      const k = key('order')
      await Promise.all(Array.from({ length: 50 }, (_, i) => lane!.set(k, bytes(`${i}`))))
      expect(same(await other!.get(k), bytes('49')), 'writes took effect in another order')
    }
  },
  {
    name: 'each of many pipelined calls gets its own reply',
    why: 'otherwise a write that has lost looks like one that has won, and two nodes could lead a fragment',
    async run(open, key) {
      const storage = await open()
      for (let round = 0; round < 4; round++) {
        // Some engines pipeline the calls of one lane, and others only those of different lanes.
        const lanes = Array.from({ length: round % 2 === 0 ? 1 : 24 }, (_, i) => storage.lane(`pipeline-${i}`))
        // The keys lie far apart, and the pattern differs by round, so that no regular swap goes unnoticed.
        const calls = Array.from({ length: 32 }, (_, i) => ({
          lane: lanes[i % lanes.length]!,
          k: key(`${((i * 17) % 36).toString(36)}-pipeline-${round}`),
          isTaken: i % (round + 2) === 0
        }))
        await Promise.all(calls.map(({ lane, k, isTaken }) => isTaken && lane.set(k, bytes(`first ${k}`))))
        const wrote = await Promise.all(calls.map(({ lane, k }) => lane.setIfAbsent(k, bytes(`second ${k}`))))
        const values = await Promise.all(calls.map(({ lane, k }) => lane.get(k)))
        const falseWins = calls.filter(({ isTaken }, i) => isTaken && wrote[i]).length
        const falseLosses = calls.filter(({ isTaken }, i) => !isTaken && !wrote[i]).length
        const flaw = falseWins === falseLosses ? 'replies come out of order' : 'replies are wrong'
        expect(
          falseWins + falseLosses === 0,
          `${flaw}: ${falseWins} losing writes were told that they had won, and ${falseLosses} winning ones that they had lost`
        )
        expect(
          calls.every(({ k }, i) => !values[i] || String(values[i]).endsWith(k)),
          'replies come out of order: a read got the value of another key'
        )
      }
    }
  },
  {
    name: 'bytes come back as they were: every byte value, small and large, under long keys',
    why: 'records and snapshots are binary',
    async run(open, key) {
      const [lane, other] = await lanes(open, 2)
      const all = Buffer.from(Array.from({ length: 256 }, (_, i) => i))
      const large = Buffer.alloc(1024 * 1024, all)
      for (const [name, value] of [
        ['all', all],
        ['one', bytes('x')],
        ['large', large],
        ['k'.repeat(120), all]
      ] as const) {
        await lane!.setIfAbsent(key(name), value)
        expect(same(await other!.get(key(name)), value), `a value of ${value.length} bytes changed`)
      }
    }
  },
  {
    name: 'values of the largest size are kept, many at a time, and a larger one is refused for its size',
    why: 'otherwise a record that is too large would be retried endlessly',
    async run(open, key) {
      const storage = await open()
      const [other] = await lanes(open, 1)
      const writers = [0, 1, 2, 3].map((i) => storage.lane(`large-${i}`))
      const largest = Buffer.alloc(Math.min(storage.maxValueBytes, LARGE_BYTES), 'large')
      const wrote = await Promise.all(writers.map((lane, i) => lane.setIfAbsent(key(`largest-${i}`), largest)))
      expect(wrote.every(Boolean), 'a write was refused')
      await writers[0]!.set(key('largest-0'), largest)
      for (let i = 0; i < writers.length; i++)
        expect(same(await other!.get(key(`largest-${i}`)), largest), 'a value changed')
      const larger = Buffer.alloc(storage.maxValueBytes + 1)
      for (const write of ['setIfAbsent', 'set'] as const) {
        const error = await writers[0]![write](key('larger'), larger).catch((e: unknown) => e)
        expect(error instanceof ValueTooLarge, `${larger.length} bytes were not refused for their size`)
      }
      expect((await other!.get(key('larger'))) === null, 'a refused value was stored')
    }
  },
  {
    name: 'a read of many gives the values in the order of the keys, and nothing where nothing is',
    why: 'replay reads ahead and stops at the first missing index',
    async run(open, key) {
      const [lane] = await lanes(open, 1)
      await lane!.setIfAbsent(key('many-b'), bytes('b'))
      await lane!.setIfAbsent(key('many-d'), bytes('d'))
      const values = await lane!.getMany(['a', 'b', 'c', 'd', 'b'].map((name) => key(`many-${name}`)))
      const found = values.map((value) => value?.toString() ?? null)
      expect(JSON.stringify(found) === '[null,"b",null,"d","b"]', `it returned ${JSON.stringify(found)}`)
      expect((await lane!.get(key('many-a'))) === null, 'an absent key has a value')
      expect((await lane!.getMany([])).length === 0, 'a read of no keys returned values')
    }
  },
  {
    name: 'set overwrites, delete removes, and a deleted key can be written again',
    why: 'hints are overwritten, covered records are trimmed',
    async run(open, key) {
      const [lane, other] = await lanes(open, 2)
      const names = ['a', 'b', 'c'].map((name) => key(`delete-${name}`))
      await lane!.set(names[0]!, bytes('1'))
      await lane!.set(names[0]!, bytes('2'))
      expect(same(await other!.get(names[0]!), bytes('2')), 'a second set did not overwrite')
      for (const name of names) await lane!.set(name, bytes('x'))
      await lane!.delete([names[0]!, names[1]!, key('delete-absent')])
      expect(
        (await other!.get(names[0]!)) === null && (await other!.get(names[1]!)) === null,
        'a deleted key has a value'
      )
      expect(same(await other!.get(names[2]!), bytes('x')), 'a key was deleted that was not in the request')
      expect(await lane!.setIfAbsent(names[0]!, bytes('again')), 'a deleted key cannot be written')
      await lane!.delete([])
    }
  },
  {
    name: 'what is confirmed is there for who opens the store later',
    why: 'a restart must find everything that was acknowledged',
    async run(open, key) {
      const [lane] = await lanes(open, 1)
      await lane!.setIfAbsent(key('kept'), bytes('kept'))
      const [later] = await lanes(open, 1)
      expect(same(await later!.get(key('kept')), bytes('kept')), 'the value is missing')
    }
  }
]
