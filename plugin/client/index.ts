// `fastify-seata/client`: a TM and an RM for any Seata-compatible server. It loads nothing of the coordinator.
import './instance/attach.ts'

export { type Outcome, SeataError, type SeataErrorCode } from './common/errors.ts'
export type { ClientOptions, RegistryOptions } from './common/options.ts'
export { type Client, createClient } from './instance/client.ts'
export type { Propagation, Transaction, TransactionOptions } from './transactions/transaction.ts'
