// Builds Seata's Java client for the benchmarks, with the faster SQL parser that the Java guide recommends.
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { findTool } from '../interop/processes.ts'
import { buildJavaClient } from '../java/java-client.ts'
import { DATA, makeDir } from './servers.ts'

/** Client 2.6.0 comes with Druid 1.2.25, which searches the class path several times for each statement. */
const DRUID = '1.2.28'

/** Resolves with the class path. Rejects unless the client really parses with that version. */
export async function buildJavaCallers(): Promise<string> {
  const classPath = await buildJavaClient(makeDir(DATA, 'java'), [`com.alibaba:druid:${DRUID}`])
  const [classes, ...jars] = classPath.split(delimiter)
  // Seata ignores a Druid on the class path, and loads the first resource with this name.
  const folder = join(classes!, 'lib/sqlparser')
  mkdirSync(folder, { recursive: true })
  copyFileSync(jars.find((jar) => jar.endsWith(`druid-${DRUID}.jar`))!, join(folder, 'druid.jar'))
  const used = execFileSync(findTool('java'), ['-cp', classPath, 'SqlParser'], { encoding: 'utf8' }).trim()
  if (used !== DRUID) throw new Error(`Seata's client parses SQL with Druid ${used}, and not with ${DRUID}`)
  console.log(`Seata's client parses SQL with Druid ${used}`)
  return classPath
}
