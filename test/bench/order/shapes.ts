// The kinds of order that the benchmark places, in the order in which it measures them.

/** `writers` is the number of services that write, each to its own database. */
export const SHAPES = {
  three: { what: 'three services write in series', writers: 3 },
  one: { what: 'one service writes', writers: 1 },
  read: { what: 'one read', writers: 0 }
} as const

export type Shape = keyof typeof SHAPES

export interface Order {
  readonly id: number
  readonly item: number
}
