// Lets a leader spread out the calls that write a snapshot, and that delete what it replaces.

/**
 * Runs one step, possibly after a pause. Calls that must follow each other closely belong into one step.
 * @param done the share of the whole job that is finished. Default: nearly all
 */
export type Pace = <T>(step: () => Promise<T>, done?: number) => Promise<T>

export const AT_ONCE: Pace = (step) => step()
