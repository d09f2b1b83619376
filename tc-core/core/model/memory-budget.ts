// What the core knows about the memory of its process.

export interface MemoryBudget {
  /** The heap itself is nearly full. Work that needs more memory has to wait, and notes for operators are left out. */
  readonly isShort: boolean
  /** The transactions of all fragments take half of the memory that they may take. */
  readonly isHalfFull: boolean
  /** This fragment's share of the memory that transactions may take. */
  readonly roomBytes: number
  /** Whether live transactions may grow by this many bytes. */
  hasRoomFor(bytes: number): boolean
}

export const UNLIMITED: MemoryBudget = {
  isShort: false,
  isHalfFull: false,
  roomBytes: Number.POSITIVE_INFINITY,
  hasRoomFor: () => true
}
