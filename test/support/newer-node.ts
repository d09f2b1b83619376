// Tests also run on the oldest supported Node.js, which lacks some features.
import test from 'ava'

export const IS_NODE_22 = process.versions.node.startsWith('22.')

/** Declares a test that is skipped on Node.js 22. */
export const newerNodeTest = IS_NODE_22 ? test.serial.skip : test.serial
