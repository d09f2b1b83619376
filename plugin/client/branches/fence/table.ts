// The table of the fence. It has the name and columns of the one of Seata's Java client.
import { invalidOption } from '../../common/errors.ts'
import type { Dialect } from '../../databases/database.ts'
import { ownTableSql } from '../../databases/own-tables.ts'

export const FENCE_TABLE = 'tcc_fence_log'

export const FenceStatus = {
  Tried: 1,
  Committed: 2,
  RolledBack: 3,
  /** The rollback came first, or the prepare failed. The row keeps a late prepare out. */
  Suspended: 4,
  /** Not one of Java's: a prepare with external effects has begun, and has not succeeded yet. */
  Started: 5,
  /**
   * Not one of Java's: a prepare with external effects never succeeded, so the branch was rolled back although its
   * transaction committed.
   */
  Cancelled: 6
} as const

const TABLES: Readonly<Record<Dialect, string>> = {
  postgres: `${ownTableSql({
    name: FENCE_TABLE,
    columns: `
    xid          VARCHAR(128) NOT NULL,
    branch_id    BIGINT       NOT NULL,
    action_name  VARCHAR(64)  NOT NULL,
    status       SMALLINT     NOT NULL,
    gmt_create   TIMESTAMP(3) NOT NULL,
    gmt_modified TIMESTAMP(3) NOT NULL,
    PRIMARY KEY (xid, branch_id)`,
    indexed: 'gmt_modified'
  })};`,
  mysql: `CREATE TABLE IF NOT EXISTS tcc_fence_log (
  xid          VARCHAR(128) NOT NULL,
  branch_id    BIGINT       NOT NULL,
  action_name  VARCHAR(64)  NOT NULL,
  status       TINYINT      NOT NULL,
  gmt_create   DATETIME(3)  NOT NULL,
  gmt_modified DATETIME(3)  NOT NULL,
  PRIMARY KEY (xid, branch_id),
  KEY idx_gmt_modified (gmt_modified)
) ENGINE = InnoDB DEFAULT CHARSET = utf8mb4;`
}

/** The SQL that creates the table of the fence, unless it exists. `mysql` is also for MariaDB. */
export function fenceSql(database: Dialect): string {
  if (!Object.hasOwn(TABLES, database)) throw invalidOption('the database', 'postgres or mysql')
  return TABLES[database]
}
