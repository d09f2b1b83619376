// The versions of Node.js that the packages need.

/** The same as `engines` in package.json. Before 26.10, `fetch` can fail calls when an HTTP/2 connection ends. */
export const OLDEST = [26, 10] as const

/** Returns an error message, or null if the version is supported. */
export function tooOld(version: string): string | null {
  const [major = 0, minor = 0] = version.replace(/^v/, '').split('.').map(Number)
  const fits = major > OLDEST[0] || (major === OLDEST[0] && minor >= OLDEST[1])
  return fits ? null : `fastify-seata needs Node.js ${OLDEST.join('.')} or later, but this is ${version}`
}

/** The name of the runtime if it is Bun or Deno. Both report a version of Node.js too. */
export const OTHER_RUNTIME = process.versions.bun ? 'Bun' : process.versions.deno ? 'Deno' : undefined

export function refuseOnDeno(what: string): void {
  if (OTHER_RUNTIME === 'Deno') throw new Error(`${what} needs Node.js, but this is Deno`)
}
