// Refuses an old Node.js at once. The client would connect there, and fail inside its first transaction.
import { tooOld } from '../../../tc-core/base/node-version.ts'

// Released clients run on every Node.js 22, and those services must keep starting.
const message = tooOld(process.version, [22, 0])
if (message !== null) throw new Error(message)
