// Checks the version of Node.js. This module is imported first: with an old version, some other import would fail with an error that explains
// nothing.

/** The same as `engines` in package.json. */
export const OLDEST = [22, 15] as const

/** Returns an error message, or null if the version is supported. */
export function tooOld(version: string): string | null {
  const [major = 0, minor = 0] = version.replace(/^v/, '').split('.').map(Number)
  const fits = major > OLDEST[0] || (major === OLDEST[0] && minor >= OLDEST[1])
  return fits ? null : `fastify-seata needs Node.js ${OLDEST.join('.')} or later, but this is ${version}`
}

const message = tooOld(process.version)
if (message !== null) throw new Error(message)
