// The results by client version and feature. The table in docs/reference/compatibility.md is generated from them.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const FILE = join(import.meta.dirname, 'matrix.json')

export interface Cell {
  readonly passed: number
  readonly failed: number
}

/** Results by client and feature. Null if the client does not offer the feature. */
export type Results = Record<string, Record<string, Cell | null>>

export class Matrix {
  readonly results: Results = {}

  /** Counts one check of a feature. */
  count(client: string, feature: string, passed: boolean): void {
    const features = (this.results[client] ??= {})
    const cell = features[feature] ?? { passed: 0, failed: 0 }
    features[feature] = { passed: cell.passed + Number(passed), failed: cell.failed + Number(!passed) }
  }

  notOffered(client: string, feature: string): void {
    const features = (this.results[client] ??= {})
    features[feature] = null
  }

  /** Saves the results. Earlier results remain for everything that was not run. */
  save(): void {
    const all: Results = existsSync(FILE) ? savedResults() : {}
    for (const [client, features] of Object.entries(this.results)) all[client] = { ...all[client], ...features }
    writeFileSync(FILE, `${JSON.stringify(all, null, 2)}\n`)
  }
}

/** The saved results. */
export function savedResults(): Results {
  return JSON.parse(readFileSync(FILE, 'utf8')) as Results
}
