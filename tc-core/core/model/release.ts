// When an output of a step may leave the node.

/**
 * When an output may leave.
 * `confirmed`: when the log has everything up to this step, and this replica certainly led after the step.
 * `eventually`: the same, but nobody waits for it, so it does not cause a log record of its own.
 * `logged`: when every record that an earlier reply depends on is in the log. Proof that we still lead is not needed: a reply delayed by the network
 * could be as old.
 * `now`: at once, because the log has what it says already, or because it does no harm if the log never gets it.
 */
export type Release = 'confirmed' | 'eventually' | 'logged' | 'now'
