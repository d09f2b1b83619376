// The rules that make the log safe on top of set-if-absent. Each has a name, so that the code shows where it is kept,
// and a test can break it and show the consequence.

export const RULES = {
  'lead-stays': 'lead records are never trimmed: an outdated leader meets the record of the next one',
  'claim-checks':
    'after a claim the manifests are read again, in a read that shows the claim; a claim at or below a snapshot is void',
  'snapshot-wins': 'a record at or below a newer snapshot is ignored, whatever a read returns',
  seal: "a new leader fills the indexes of the old leader's window before its first append",
  'last-word':
    'a leader that transfers the lead has nothing in flight and appends nothing more: its successor need not seal',
  'ack-in-order': 'an append counts only when every earlier one is confirmed',
  'stale-skipped': 'a record of a lower term than one already seen is skipped by every reader',
  'same-bytes': 'an append that meets bytes at its index compares them: other bytes mean that another node leads',
  'chain-rises': 'a manifest is added only behind one of an older state: the last one in the chain is the newest',
  'manifest-first': 'records are deleted only after the manifest that covers them is confirmed',
  'base-stays': 'the chunks of a snapshot stay as long as the newest one is a delta of it'
} as const

/** Further rules for leaders and readers. */
export const MORE_RULES = {
  'reply-after-log': 'nothing leaves a leader before its record and every earlier record are confirmed',
  'prove-reads':
    'replies that show the state leave only when it is certain that the leader still led after the request arrived',
  'stop-at-hole': 'a reader stops at the first index without a record',
  'no-gap': 'a free index is the end of a log only if no later record exists',
  'repairs-store': 'a leader takes a full snapshot at once when a replica cannot read the log',
  anchored: 'a log is continued only where the store still has its last record or snapshot',
  'late-copy': 'a value that may still have a copy on its way proves nothing about the values before it',
  'proven-finished': '`Finished` is said only by whoever can prove that the transaction does not exist'
} as const

export type Rule = keyof typeof RULES | keyof typeof MORE_RULES

/** Whether a rule is kept: always, except in the test that breaks it. */
export function keeps(log: { readonly without?: Rule | undefined }, rule: Rule): boolean {
  return log.without !== rule
}
