CREATE TABLE IF NOT EXISTS accounts (id INT PRIMARY KEY, balance INT NOT NULL);
CREATE TABLE IF NOT EXISTS payments (order_id VARCHAR(64) PRIMARY KEY, amount INT NOT NULL);
INSERT IGNORE INTO accounts SELECT seq, 100000 FROM seq_1_to_20;

-- Seata keeps here what it needs to undo an AT branch.
CREATE TABLE IF NOT EXISTS undo_log (
  branch_id BIGINT NOT NULL,
  xid VARCHAR(128) NOT NULL,
  context VARCHAR(128) NOT NULL,
  rollback_info LONGBLOB NOT NULL,
  log_status INT NOT NULL,
  log_created DATETIME(6) NOT NULL,
  log_modified DATETIME(6) NOT NULL,
  UNIQUE KEY ux_undo_log (xid, branch_id)
);
