// `fastify-seata/client`: a TM and an RM for any Seata-compatible server. It loads nothing of the coordinator.
import '../../tc-core/base/refuse-old-node.ts'
import './instance/attach.ts'

export type { AtOptions, RowKey } from './at/definitions.ts'
export { atRemovalSql, atSql } from './at/migration.ts'
export type {
  Action,
  AfterCommit,
  AfterCommitDefinition,
  BranchContext,
  ClientOf,
  DelayOptions,
  MessageContext,
  PendingMessage,
  PrepareContext,
  RollbackContext,
  SendOptions,
  StepDefinition,
  TccDefinition
} from './branches/definitions.ts'
export { fenceSql } from './branches/fence/table.ts'
export type { AfterJson } from './branches/input.ts'
export { tablesSql } from './branches/tables.ts'
export { NeedsOperator, type Outcome, SeataError, type SeataErrorCode } from './common/errors.ts'
export type { ClientOptions, RegistryOptions } from './common/options.ts'
export type { DatabasePool } from './databases/database.ts'
export { OWN_TABLES as seataTables } from './databases/own-tables.ts'
export { type Client, createClient } from './instance/client.ts'
export { type MigrateOptions, migrate, migrationSql } from './instance/migrate.ts'
export type { UpstreamAnswer } from './routes/commit-if.ts'
export type { IdempotencyOptions } from './routes/idempotency.ts'
export type { Trust } from './routes/incoming.ts'
export { type ProxyTransaction, type SeataClientOptions, seataClient as default, seataClient } from './routes/plugin.ts'
export type { RouteTransaction } from './routes/routes.ts'
export type { Labels } from './transactions/labels.ts'
export type { JoinOptions, Propagation, Transaction, TransactionOptions } from './transactions/transaction.ts'
export type { XaOptions } from './xa/definitions.ts'
