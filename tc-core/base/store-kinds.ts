// The table of stores: their schemes, and how their URLs are written. storage/open.ts has the engine of each.

interface StoreKind {
  readonly schemes: readonly string[]
  /** What follows the scheme. */
  readonly place: 'folder' | 'servers' | 'nothing'
  /** For messages and help. */
  readonly form: string
  /** The file in which an embedded store has its data. */
  readonly file?: string
  readonly isSql?: true
}

const KINDS = {
  sqlite: { schemes: ['sqlite'], place: 'folder', form: 'sqlite:DIR', file: 'seata.db' },
  lmdb: { schemes: ['lmdb'], place: 'folder', form: 'lmdb:DIR', file: 'data.mdb' },
  memory: { schemes: ['memory'], place: 'nothing', form: 'memory:' },
  managedEtcd: { schemes: ['etcd'], place: 'folder', form: 'etcd:DIR' },
  etcd: { schemes: ['etcd', 'etcds'], place: 'servers', form: 'etcd[s]://[USER:PASSWORD@]HOST:PORT[,HOST:PORT…]' },
  redis: {
    schemes: ['redis', 'rediss'],
    place: 'servers',
    form: 'redis[s]://[USER:PASSWORD@]HOST:PORT[,HOST:PORT…][?reads=linearizable]'
  },
  mysql: { schemes: ['mysql', 'mariadb'], place: 'servers', form: 'mysql://USER:PASSWORD@HOST/DATABASE', isSql: true },
  postgres: {
    schemes: ['postgres', 'postgresql'],
    place: 'servers',
    form: 'postgres://USER:PASSWORD@HOST/DATABASE',
    isSql: true
  }
} as const satisfies Record<string, StoreKind>

export type StoreName = keyof typeof KINDS

export const STORE_KINDS = Object.entries<StoreKind>(KINDS).map(([name, kind]) => ({
  name: name as StoreName,
  ...kind
}))
export const STORE_FORMS = STORE_KINDS.map(({ form }) => form).join(', ')

/** The kind that a URL names, even if the rest of it is wrong. */
export function storeKindOf(url: string): (typeof STORE_KINDS)[number] | undefined {
  const [, scheme = '', slashes] = /^(\w+)(?::(\/\/)?|$)/.exec(url) ?? []
  const kinds = STORE_KINDS.filter(({ schemes }) => schemes.includes(scheme))
  return kinds.find(({ place }) => (place === 'servers') === (slashes !== undefined)) ?? kinds[0]
}

/** What follows the scheme and its colon. */
export const placeOf = (url: string) => url.replace(/^[^:]*:?/, '')

/** A regular expression for the URLs of all kinds, or of those in one place. */
export function storePattern(only?: StoreKind['place'], rest = '.+'): string {
  const patterns = STORE_KINDS.filter(({ place }) => place === (only ?? place)).map(({ schemes, place, file }) => {
    // `etcd:HOST:PORT` has lost its slashes. Only the drive of a Windows path may have a colon.
    const folder = file ? rest : '(?!//)(?:[^:]+|[A-Za-z]:[\\\\/][^:@]*)'
    return `(${schemes.join('|')}):${{ folder, servers: `//${rest}`, nothing: '' }[place]}`
  })
  return `(${patterns.join('|')})`
}

/**
 * Turns a JDBC URL into one of ours with the same meaning, and leaves others as they are. In ours, `useSSL=true` checks
 * the certificate, and in MySQL's JDBC driver it does not.
 */
export function withoutJdbc(url: string): string {
  const isUnchecked =
    /^jdbc:mysql:.*[?&]useSSL=(true|yes)(&|$)/is.test(url) && !/[?&]verifyServerCertificate=/i.test(url)
  return url.replace(/^jdbc:/i, '') + (isUnchecked ? '&verifyServerCertificate=false' : '')
}
