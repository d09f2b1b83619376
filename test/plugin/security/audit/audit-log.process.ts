// The audit log on a full disk and on a pipe.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { FileSink } from '../../../../plugin/security/audit/sinks.ts'
import { temporaryDirectory } from '../../../support/directory.ts'

test('a line that was cut off by a full disk is written again as a whole', (t) => {
  const path = join(temporaryDirectory(t), 'audit.log')
  // A limit for the size of files has the same effect as a full disk: the first write is cut off, and later ones fail.
  const script = `
    import { execFileSync } from 'node:child_process'
    import { FileSink } from ${JSON.stringify(join(import.meta.dirname, '../../../../plugin/security/audit/sinks.ts'))}
    process.on('SIGXFSZ', () => {})
    const limit = (bytes) => execFileSync('prlimit', ['--pid', String(process.pid), '--fsize=' + bytes + ':'])
    const sink = new FileSink(${JSON.stringify(path)})
    const write = (count = 1) => sink.write(Array(count).fill('"a line"\\n')).catch(() => 'failed')
    const results = [await write()]
    limit(13)
    results.push(await write(), await write())
    limit('unlimited')
    results.push(await write(), await write())
    limit(54)
    results.push(await write(3))
    limit('unlimited')
    results.push(await write())
    process.stdout.write(results.join())`
  const results = execFileSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' })
  t.is(results, '1,failed,failed,1,1,2,1')
  t.is(readFileSync(path, 'utf8'), `"a line"\n"a l\n${'"a line"\n'.repeat(4)}"a l\n"a line"\n`)
})

test('a pipe that nobody reads is refused at once', async (t) => {
  const path = join(temporaryDirectory(t), 'pipe')
  execFileSync('mkfifo', [path])
  await t.throwsAsync(new FileSink(path).write(['x\n']), { code: 'ENXIO' })
})
