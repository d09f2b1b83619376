// The clients of earlier releases. The judges ask them whether a case that is refused now used to work.
import { join } from 'node:path'
import type { NeedsOperator } from '../../../plugin/client/index.ts'
import type { addClient } from '../../../plugin/client/routes/plugin.ts'
import { firstOrAll } from '../../support/runs.ts'
import { checkout } from '../../upgrade/released.ts'

export type AddClient = typeof addClient
export interface Client {
  readonly addClient: AddClient
  readonly NeedsOperator: typeof NeedsOperator
}

const COMMITS = {
  '0.6': '643f1b9',
  '0.7': '6fe744f',
  '0.8': '1959ea5',
  '0.9': 'e925023',
  '0.10': '15b2637',
  '0.11': 'cc0edce',
  '1.0-rc': '95e5467'
}
export type Version = keyof typeof COMMITS
/** The last release, and all of them with LONG_TESTS=1. */
export const VERSIONS = firstOrAll(Object.keys(COMMITS).toReversed() as Version[])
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
