// The kinds of order that the benchmark places, in the order in which it measures them.

/** `writers` is the number of services that write, each to its own database. */
export const WRITES = {
  three: { what: 'three services write in series', writers: 3 },
  one: { what: 'one service writes', writers: 1 },
  read: { what: 'one read', writers: 0 }
} as const

/** These run in one service. `rows` is what an order leaves in the table `steps`. */
export const SAGAS = {
  checkout: { what: 'a checkout', rows: 1, hasKey: true },
  local: { what: 'three local steps', rows: 3, hasKey: false },
  external: { what: 'three external steps', rows: 0, hasKey: false },
  actions: { what: 'three TCC actions', rows: 3, hasKey: false },
  failing: { what: 'the third step fails', rows: 0, hasKey: false },
  replay: { what: 'a repeated checkout', rows: 1, hasKey: true }
} as const

export const SHAPES = { ...WRITES, ...SAGAS }

export type Saga = keyof typeof SAGAS
export type Shape = keyof typeof SHAPES

export const isSaga = (shape: string): shape is Saga => shape in SAGAS

export interface Order {
  readonly id: number
  readonly item: number
}
