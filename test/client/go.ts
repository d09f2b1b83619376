// Lets the test client stand in for seata-go.
import { MessageType } from '../../tc-core/wire/messages/codes.ts'
import { RegisterTM } from '../../tc-core/wire/messages/index.ts'
import type { SeataClient } from './client.ts'
import { identity } from './raw.ts'

export function asGo(client: SeataClient): SeataClient {
  client.send({ type: RegisterTM.code, ...identity('1.1.0') }, MessageType.OneWay, 0)
  return client
}

/** For decisions that wait for no RM: their answer comes before that of a later request. */
export async function isAnswered(client: SeataClient, decision: 'commit' | 'rollback', xid: string): Promise<boolean> {
  return Promise.race([client[decision](xid).then(() => true), client.status(xid).then(() => false)])
}
