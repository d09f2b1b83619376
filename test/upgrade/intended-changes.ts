// How this version differs on purpose from the last release. docs/CHANGELOG.md gives the upgrade step of each entry.
// The comparisons with that release allow these differences, and no others. Empty the list after each release.

export interface IntendedChange {
  readonly what: string
  /** Edits of the release's declaration files, after which they must fit ours. */
  readonly types?: readonly { readonly file: string; readonly from: string; readonly to: string }[]
  /** The keys of options that are gone. */
  readonly options?: readonly string[]
  /** The new defaults of options, by key. */
  readonly defaults?: Readonly<Record<string, unknown>>
  /** What is gone from the surface, each as `surface.upgrade.ts` reports it. */
  readonly surface?: RegExp
  /** The new `engines` of both packages. */
  readonly engines?: { readonly node: string }
}

export const INTENDED_CHANGES: readonly IntendedChange[] = [
  { what: 'The packages need Node.js 26.', engines: { node: '>=26.10' } },
  {
    what: 'An action with a fence must state its effects.',
    types: [
      {
        file: 'plugin/client/branches/definitions.d.ts',
        from: "effects?: 'local' | 'external' | undefined",
        to: "effects: 'local' | 'external'"
      }
    ]
  },
  {
    what: 'A migration must state its mode.',
    types: [
      {
        file: 'plugin/client/instance/migrate.d.ts',
        from: "mode?: 'at' | 'xa' | 'tcc' | undefined",
        to: "mode: 'at' | 'xa' | 'tcc'"
      },
      { file: 'plugin/client/instance/migrate.d.ts', from: 'options?: MigrateOptions', to: 'options: MigrateOptions' }
    ]
  },
  {
    what: 'A transaction has the method `label`.',
    types: [
      { file: 'plugin/client/transactions/transaction.d.ts', from: 'label?: any', to: 'label(labels: object): void' }
    ]
  },
  {
    what: 'The option `shardingStrategy` had no effect.',
    types: [{ file: 'plugin/config/plugin-options.d.ts', from: 'shardingStrategy?: string;', to: '' }],
    options: ['shardingStrategy']
  },
  {
    what: 'The fields `sampled` and `sample` of the figures of traces said nothing.',
    surface: /\/api\/v1\/traces(\S* → |\.get\.\S+\.schema\.properties)\.sampled?\b/
  },
  {
    what: 'Only gateways of 0.4 read the fields `thinnings` and `weight` of spans.',
    surface: /\/api\/v1\/spans → \.items\[\]\.(thinnings|parts\[\]\.head\.weight)\b/
  },
  {
    what: 'A duration that is not known is null, and no longer 0.',
    surface: /\/api\/v1\/traces(\/\{xid\})?\.get\.\S+\.properties\.(ms|p50|p99)\.(type|minimum):/
  },
  { what: 'A failed XA branch prevents the commit.', defaults: { rollbackFailedXa: true } },
  { what: 'The console no longer signs requests, so it needs no path.', surface: /\/ui\/settings\.json → \.path\b/ },
  { what: 'With a certificate, whatever needs a credential needs TLS.', defaults: { tls: 'auto' } },
  {
    what: 'The check of `Host` needs no option.',
    types: [{ file: 'plugin/config/plugin-options.d.ts', from: 'checkHost?: Switch;', to: '' }],
    options: ['checkHost'],
    surface: /--help → (--check-host|SEATA_CHECK_HOST)$/
  }
]

export const NEW_DEFAULTS = Object.assign({}, ...INTENDED_CHANGES.map(({ defaults }) => defaults))

export const NEW_ENGINES = INTENDED_CHANGES.findLast(({ engines }) => engines)?.engines

export const isRemovedOption = ({ key }: { readonly key: string }): boolean =>
  INTENDED_CHANGES.some(({ options }) => options?.includes(key))
