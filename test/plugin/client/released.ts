// The client of the last release. The judges ask it whether a case that is refused now used to work.
import { join } from 'node:path'
import type { NeedsOperator } from '../../../plugin/client/index.ts'
import type { addClient } from '../../../plugin/client/routes/plugin.ts'
import { checkout, RELEASES } from '../../upgrade/released.ts'

export type AddClient = typeof addClient
export interface Client {
  readonly addClient: AddClient
  readonly NeedsOperator: typeof NeedsOperator
}

const COMMITS = { '1.0': RELEASES['1.0.0'] }
export type Version = keyof typeof COMMITS
export const VERSIONS = Object.keys(COMMITS) as Version[]
/** Where timing decides, any version is right now and then. So only a difference that shows in every round counts. */
const ROUNDS = 8
/** A release hangs in some cases. Giving up too early on it can hide a break, but never fails a test. */
export const RELEASE_PATIENCE_MS = 3_000

export async function clientOf(version: Version): Promise<AddClient> {
  return (await import(join(checkout(COMMITS[version]), 'plugin/client/routes/plugin.ts'))).addClient
}

export async function releasedClient(version: Version): Promise<Client> {
  const { NeedsOperator } = await import(join(checkout(COMMITS[version]), 'plugin/client/index.ts'))
  return { addClient: await clientOf(version), NeedsOperator }
}

/** Whether a release gets a case right that the working tree refuses. */
export async function isBroken(wasRight: () => Promise<boolean>, isRefused: () => Promise<boolean>): Promise<boolean> {
  for (let round = 0; round < ROUNDS; round++) if (!(await wasRight()) || !(await isRefused())) return false
  return true
}
