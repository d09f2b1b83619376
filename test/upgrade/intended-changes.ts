// How this version differs on purpose from the last release. docs/CHANGELOG.md gives the upgrade step of each entry.
// The comparisons with that release allow these differences, and no others. Empty the list after each release.

export interface IntendedChange {
  readonly what: string
  /** Edits of the release's declaration files, after which they must fit ours. */
  readonly types?: readonly { readonly file: string; readonly from: string; readonly to: string }[]
}

export const INTENDED_CHANGES: readonly IntendedChange[] = [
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
  }
]
