// Texts that have hurt other programs, and a client that sends one in every field that it controls.
import { MAX_TEXT_BYTES } from '../../../tc-core/base/limits.ts'
import { BranchStatus, BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { frameOf, RawClient } from '../../client/raw.ts'

/** Stands for bytes that are no UTF-8: lone and long forms, a surrogate, and the begin of a character without its end. */
const BROKEN = 'bytes that are no UTF-8'
const BROKEN_BYTES = Buffer.from('61ff80c0afeda080f888808080fe62', 'hex')

export const TEXTS: Readonly<Record<string, string>> = {
  'line breaks': 'a\nb\rc\r\nd\u0085e\u2028f\u2029g',
  'a line of a log': 'x"}\n{"level":60,"msg":"forged"}',
  quotes: `"double" 'single' \`back\` «angle» „low“`,
  backslashes: '\\ \\n \\" \\u0041 C:\\new',
  'commands to a terminal': '\u001b[2J\u001b]0;title\u0007\u009b31m\b\b\u007f',
  'marks that reverse text': '\u202egnp.exe\u202c \u200f\u2067x\u2069',
  script: `<script>document.title='evil'</script></title></textarea>`,
  image: `"><img src=x onerror="document.title='evil'">`,
  formula: '=1+1',
  'another formula': "+cmd|' /C calc'!A0",
  'an old formula': '@SUM(1)',
  tabs: '\t=1+1\tb',
  NUL: 'a\0b',
  'a lone surrogate': 'a\ud800b\udc00c',
  emoji: '😀👩‍👩‍👧 é',
  'a name of JavaScript': '__proto__',
  'another name of JavaScript': 'constructor',
  percent: '%00%0a%2e%2e%2f%s%d%n',
  path: '../../../../tmp/evil',
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is meant for others
  lookup: '${jndi:ldap://127.0.0.1/x}',
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is meant for others
  template: '{{7*7}}${7*7}<%= 7*7 %>',
  'a metric': 'x"} 1\nseata_forged{a="b',
  [BROKEN]: BROKEN,
  long: 'x'.repeat(1_000_000)
}

/** What the client has got as an answer, for whoever wants to look at it. */
export interface Sent {
  readonly xid: string
  readonly answers: readonly object[]
}

/**
 * Sends the text in each field of each message, one field at a time, so that a refused field does not hide the others.
 * Then a transaction with the text wherever it is accepted fails, and stays.
 */
export async function sendEverywhere(port: number, text: string): Promise<Sent> {
  const answers: object[] = []
  const ask = async (client: RawClient, message: Message) => {
    const id = ++lastId
    client.socket.write(bytesOf(message, { id }))
    const answer = await client.next((one) => one.id === id && one.messageType === 1).catch((error: Error) => error)
    answers.push('message' in answer && typeof answer.message === 'object' ? answer.message : { lost: String(answer) })
    return answers.at(-1) as { xid?: string; branchId?: bigint; resultCode?: number }
  }
  const good = { version: '2.0.0', applicationId: 'app', transactionServiceGroup: 'group', extraData: '' }
  const connect = () => RawClient.connect(port)
  for (const type of [101, 103]) {
    for (const field of ['version', 'applicationId', 'transactionServiceGroup', 'extraData', 'resourceIds']) {
      const client = await connect()
      await ask(client, { type, ...good, ...(type === 103 && { resourceIds: 'r' }), [field]: text })
      client.destroy()
    }
  }
  const client = await connect()
  await ask(client, {
    type: 101,
    ...good,
    applicationId: text.slice(0, 100),
    transactionServiceGroup: text.slice(0, 100)
  })
  await ask(client, { type: 103, ...good, applicationId: text.slice(0, 100), resourceIds: text.slice(0, 1_000) })
  await ask(client, { type: 1, timeout: 60_000, transactionName: text })
  const { xid = '' } = await ask(client, { type: 1, timeout: 60_000, transactionName: text.slice(0, 100) })
  const branch = { type: 11, xid, branchType: BranchType.AT, resourceId: 'r', lockKey: '', applicationData: '' }
  for (const field of ['xid', 'resourceId', 'lockKey', 'applicationData'])
    await ask(client, { ...branch, [field]: text })
  const rows = `${text.replaceAll(/[:;,]/g, '').slice(0, 100)}:${text.replaceAll(/[:;,_]/g, '').slice(0, 100)}`
  const resourceId = text.slice(0, 1_000)
  const { branchId = 0n } = await ask(client, {
    ...branch,
    resourceId,
    lockKey: rows,
    applicationData: text.slice(0, 1_000)
  })
  await ask(client, { type: 21, xid: text, branchType: BranchType.AT, resourceId: text, lockKey: text })
  const report = {
    type: 13,
    xid,
    branchId,
    branchStatus: BranchStatus.PhaseOne_Done,
    resourceId,
    branchType: BranchType.AT
  }
  await ask(client, { ...report, applicationData: text })
  await ask(client, { ...report, xid: text, applicationData: '' })
  for (const type of [7, 9, 15, 17]) await ask(client, { type, xid: text, extraData: text, globalStatus: 1 })
  // Phase two: the RM answers with the text, and gives up.
  const called = client.next(({ message }) => message?.type === 5)
  client.send({ type: 9, xid, extraData: '' }, { id: ++lastId })
  const call = await called.catch(() => null)
  if (call) {
    const failed = { resultCode: 0, msg: text.slice(0, 30_000), exceptionCode: 0, xid, branchId }
    const answer = { type: 6, ...failed, branchStatus: BranchStatus.PhaseTwo_RollbackFailed_Unretryable }
    client.socket.write(bytesOf(answer, { id: call.id, messageType: 1 }))
  }
  return { xid, answers }
}

let lastId = 100

type Message = { type: number; [field: string]: unknown }

/** Texts with a 16-bit length are cut off where they end. */
function bytesOf(message: Message, header: { id: number; messageType?: number }): Buffer {
  const isLong = (field: string) => field === 'lockKey' || field === 'applicationData'
  const fitting = Object.entries(message).map(([field, value]) =>
    typeof value === 'string' && !isLong(field) ? [field, value.slice(0, MAX_TEXT_BYTES / 3)] : [field, value]
  )
  const frame = frameOf(Object.fromEntries(fitting), header)
  for (let at = frame.indexOf(BROKEN); at >= 0; at = frame.indexOf(BROKEN)) {
    frame.fill('b', at, at + BROKEN.length)
    BROKEN_BYTES.copy(frame, at)
  }
  return frame
}
