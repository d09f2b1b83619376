// Refuses an old Node.js. This module is imported first, because some other import would fail without explaining why.
import { tooOld } from './node-version.ts'

const message = tooOld(process.version)
if (message !== null) throw new Error(message)
