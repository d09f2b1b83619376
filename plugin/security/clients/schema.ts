// The part of the access file that is about Seata clients. docs/guides/operate/access.md explains it.

/** A list of names, in which a star stands for any characters. A missing list allows every name. */
type Names = readonly string[]

/** A client is admitted if it meets all conditions of at least one rule. */
export interface ClientRule {
  readonly applications?: Names
  readonly groups?: Names
  /** What the client may serve as an RM, and whose rows it may lock. */
  readonly resources?: Names
  /** Addresses and networks (CIDR). */
  readonly networks?: readonly string[]
  /** Names in the client's certificate. */
  readonly certificates?: Names
  /** Access keys, one of which the client has to show. */
  readonly keys?: readonly string[]
}

/** Where the secret of an access key is: here, in a variable of the environment, or in a file. */
export interface AccessKeySource {
  readonly secret?: string
  readonly variable?: string
  readonly file?: string
  /** The signature may name another address than that of the connection, which may go through a proxy. */
  readonly anyAddress?: boolean
}

/** What gets a token bucket of its own. With `all`, every client to which the limit applies shares one. */
export const SHARERS = ['application', 'group', 'address', 'all'] as const
export type Sharer = (typeof SHARERS)[number]

/** How many transactions may begin. */
export interface RateLimit extends Pick<ClientRule, 'applications' | 'groups' | 'networks'> {
  readonly each?: Sharer
  readonly perSecond: number
  /** How many transactions may begin at once after a pause. Default: as many as in a second. */
  readonly burst?: number
}

export interface ClientRules {
  /** Without rules, every client is admitted. */
  readonly allow?: readonly ClientRule[]
  readonly keys?: Readonly<Record<string, AccessKeySource>>
  readonly rates?: readonly RateLimit[]
}

/** The most entries of a list, and the most characters of each entry. */
const MAX_ENTRIES = 1_000
const MAX_CHARACTERS = 1_000

const names = {
  type: 'array',
  minItems: 1,
  maxItems: MAX_ENTRIES,
  items: { type: 'string', minLength: 1, maxLength: MAX_CHARACTERS }
} as const

const secretSource = (key: string) => ({ required: [key] })

export const CLIENTS_SCHEMA = {
  type: 'object',
  additionalProperties: false,
  properties: {
    allow: {
      type: 'array',
      maxItems: MAX_ENTRIES,
      items: {
        type: 'object',
        additionalProperties: false,
        properties: {
          applications: names,
          groups: names,
          resources: names,
          networks: names,
          certificates: names,
          keys: names
        }
      }
    },
    keys: {
      type: 'object',
      maxProperties: MAX_ENTRIES,
      additionalProperties: {
        type: 'object',
        additionalProperties: false,
        properties: {
          secret: { type: 'string', minLength: 1 },
          variable: { type: 'string', minLength: 1 },
          file: { type: 'string', minLength: 1 },
          anyAddress: { type: 'boolean' }
        },
        oneOf: [secretSource('secret'), secretSource('variable'), secretSource('file')]
      }
    },
    rates: {
      type: 'array',
      maxItems: 100,
      items: {
        type: 'object',
        additionalProperties: false,
        required: ['perSecond'],
        properties: {
          each: { type: 'string', enum: SHARERS },
          applications: names,
          groups: names,
          networks: names,
          perSecond: { type: 'number', exclusiveMinimum: 0 },
          burst: { type: 'number', minimum: 1 }
        }
      }
    }
  }
} as const
