// Builds Seata's Java client with the faster SQL parser, by the lines of the Java guide. The benchmarks use it too.
import { execFileSync } from 'node:child_process'
import { blocksOf } from '../docs/markdown.ts'
import { findTool } from '../interop/processes.ts'
import { buildJavaClient } from './java-client.ts'

const [PLUGIN = ''] = blocksOf('docs/guides/java/connect.md', 'xml')

/** The version of Druid with which the client really parses SQL. */
export function parserOf(classPath: string): string {
  return execFileSync(findTool('java'), ['-cp', classPath, 'SqlParser'], { encoding: 'utf8' }).trim()
}

/** Resolves with the class path. Rejects unless the client parses with the version that the guide names. */
export async function buildWithFastParser(folder: string): Promise<string> {
  const classPath = await buildJavaClient(folder, [], /<executions>.*<\/executions>/s.exec(PLUGIN)![0])
  const [wanted, used] = [/<version>(.*)<\/version>/.exec(PLUGIN)![1], parserOf(classPath)]
  if (used !== wanted) throw new Error(`Seata's client parses SQL with Druid ${used}, and not with ${wanted}`)
  return classPath
}
