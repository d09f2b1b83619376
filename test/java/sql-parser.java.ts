// What docs/guides/java/connect.md says about the SQL parser of Seata's client.
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { buildJavaClient } from './java-client.ts'
import { buildWithFastParser, parserOf } from './sql-parser.ts'

longTest("the guide's lines replace the client's SQL parser, and a dependency does not", async (t) => {
  // The jar of Druid 1.2.25 still reports the version before it.
  t.is(parserOf(await buildJavaClient(temporaryDirectory(t), ['com.alibaba:druid:1.2.28'])), '1.2.24')
  t.is(parserOf(await buildWithFastParser(temporaryDirectory(t))), '1.2.28')
})
