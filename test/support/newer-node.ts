// Tests also run on the oldest supported Node.js, which lacks some features.
import { skipUnless } from './skip.ts'

export const IS_NODE_22 = process.versions.node.startsWith('22.')

/** Declares a test that is skipped on Node.js 22. */
export const newerNodeTest = skipUnless(!IS_NODE_22, 'needs Node.js 24')
