// Refuses an old Node.js. This module is imported first, because some other import would fail without explaining why.
import { OTHER_RUNTIME, tooOld } from './node-version.ts'

const message = tooOld(process.version)
// Bun and Deno report the version of Node.js that they imitate.
if (message !== null && !OTHER_RUNTIME) throw new Error(message)
