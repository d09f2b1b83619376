// Seata's names of the statuses that a transaction can have, for the filter. A test compares them with the
// coordinator's own table.

/** `ended` is true for the statuses of transactions in the history. */
export const STATUSES = [
  { name: 'Begin', ended: false },
  { name: 'Committing', ended: false },
  { name: 'CommitRetrying', ended: false },
  { name: 'AsyncCommitting', ended: false },
  { name: 'Rollbacking', ended: false },
  { name: 'RollbackRetrying', ended: false },
  { name: 'TimeoutRollbacking', ended: false },
  { name: 'TimeoutRollbackRetrying', ended: false },
  { name: 'StopCommitOrCommitRetry', ended: false },
  { name: 'StopRollbackOrRollbackRetry', ended: false },
  { name: 'CommitFailed', ended: false },
  { name: 'RollbackFailed', ended: false },
  { name: 'TimeoutRollbackFailed', ended: false },
  { name: 'CommitRetryTimeout', ended: false },
  { name: 'RollbackRetryTimeout', ended: false },
  { name: 'Committed', ended: true },
  { name: 'Rollbacked', ended: true },
  { name: 'TimeoutRollbacked', ended: true },
  { name: 'Finished', ended: true }
]
