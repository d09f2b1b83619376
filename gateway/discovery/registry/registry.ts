// What the gateway and a service registry have to know of each other. Each kind of registry has a file beside this one.

import type { Address } from '../../../tc-core/base/address.ts'
import { redacted } from '../../../tc-core/base/secrets.ts'

/** How long a registry may take to answer a request (ms). */
export const REQUEST_TIMEOUT_MS = 2_000

/** One registry, from a URL of the option `registry`. */
export interface RegistryUrl {
  /** A key of KINDS. */
  readonly kind: string
  /** The URL without secrets and defaults, for logs, metrics and health. */
  readonly shown: string
  readonly servers: readonly Address[]
  readonly tls: boolean
  /** Both are empty if the URL has no login. */
  readonly username: string
  readonly password: string
  /** What follows the servers, without slashes around it. */
  readonly path: string
  /** All options of this kind of registry, with their defaults. */
  readonly options: Readonly<Record<string, string>>
}

/** How clients reach the gateway. */
export interface Entry {
  /** For Seata clients. */
  readonly transaction: Address
  /** The HTTP server. */
  readonly control: Address
}

/** The registry has accepted the entry, but does not show it to clients. Just after a registration, that is normal. */
export class NotListed extends Error {}

/** The gateway's entry in one registry. Every call ends within a few seconds, also if the registry does not answer. */
export interface Registry {
  /** How often the entry has to be renewed (ms). */
  readonly period: number
  /**
   * Renews the entry, and writes it if it is not there. Rejects if the registry cannot be reached, or refuses, or if
   * clients would not find the entry.
   */
  keep(): Promise<void>
  /** Removes the entry and closes connections. */
  remove(): Promise<void>
}

/** Resolves with the servers that clients find under the name in the URL, as {@link seataAddress} writes them. */
export type ListServers = (url: RegistryUrl) => Promise<string[]>

export type OpenRegistry = (url: RegistryUrl, entry: Entry) => Registry

/** `host:port` as Seata's servers write it: IPv6 addresses without brackets. */
export function seataAddress({ host, port }: Address): string {
  return `${host}:${port}`
}

/** Removes the password and the token from a text, in which a registry may quote them in any form. */
export function withoutSecrets(text: string, { username, password, options }: RegistryUrl): string {
  const login = Buffer.from(`${username}:${password}`).toString('base64')
  const secrets = [password, options.token ?? ''].filter((secret) => secret !== '')
  return secrets.length === 0 ? text : redacted(text, [login, ...secrets])
}
