// When an output of a step may leave the node.

/**
 * When an output may leave.
 * - `confirmed`: when the log has everything up to this step, and this replica certainly led after the step.
 * - `eventually`: the same, but no client waits for it, so it does not hasten a log record.
 * - `logged`: when every record that an earlier reply depends on is in the log. No proof of the leadership is needed,
 *   because a reply that the network has delayed could be just as old.
 * - `now`: at once, because the log already has what the output says, or because it does no harm if the log never gets
 *   it.
 */
export type Release = 'confirmed' | 'eventually' | 'logged' | 'now'
