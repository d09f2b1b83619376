// What tests need of a group of QuarkDB, real or fake, and commands that they send to it by themselves.
import { Connection } from '../../../../tc-core/storage/redis/connection.ts'
import { PATIENT } from './harness.ts'

export interface GroupOptions {
  /** Also clients on this machine need it. */
  readonly password?: string
  /** When members flush. Without this option, `always`. */
  readonly policy?: 'always' | 'default'
}

/** Three members. */
export interface Group {
  readonly nodes: readonly string[]
  readonly url: string
  /** Waits for an election. */
  leader(): Promise<number>
  kill(id: number): Promise<void>
  startMember(id: number): unknown
}

/** Sends commands over a new connection, and returns the replies and errors as text. */
export async function talk(node: string, commands: readonly string[][], password?: string): Promise<string[]> {
  const connection = await Connection.open(node, { username: undefined, password, tls: null }, PATIENT)
  const replies = commands.map((command) => connection.send(command).then(String, ({ message }) => message))
  return Promise.all(replies).finally(() => connection.drop('closed'))
}

/** With the policy `always`, a leader flushes once for each entry. */
export async function journalSize(node: string): Promise<number> {
  return Number(/LOG-SIZE (\d+)/.exec((await talk(node, [['RAFT-INFO']]))[0]!)![1])
}
