// Run by full-disk.process.ts with a small disk: `node disk-at-start.ts SCHEME DIR`. Restarts a coordinator on the full
// disk, makes room, and then opens the store on a read-only disk. Prints what operators are told.
import { execFileSync, spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { failureOf } from '../../../tc-core/storage/common/port.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { ServerProcess } from '../../support/processes.ts'
import { toldOf } from './told.ts'

const [scheme, disk = ''] = process.argv.slice(2)
const [url, ballast] = [`${scheme}:${join(disk, 'store')}`, join(disk, 'ballast')]
const t: TestContext = { teardown: (end) => void process.on('exit', end) }
const start = () => new ServerProcess(t, ['start', '--port', '0', '--http-port', '0', '--kv', url])

const first = start()
await first.ready()
await first.kill('SIGINT')
spawnSync('cp', ['/dev/zero', ballast])
const second = start()
const alerts = () => second.stderr.match(/^.*"default\/store-outage".*\n/gm)?.map((line) => JSON.parse(line)) ?? []
await eventually(() => alerts().length > 0, 'the alert')
rmSync(ballast)
await second.ready()
await eventually(() => alerts().length > 1, 'its end')
await second.kill('SIGINT')
execFileSync('mount', ['-o', 'remount,bind,ro', disk])
const readOnly = await openStorage(url).then(String, (error) => toldOf(url, failureOf(error)))
console.log(JSON.stringify([...alerts().map(({ msg, text = '' }) => `${msg}: ${text}`), readOnly]))
