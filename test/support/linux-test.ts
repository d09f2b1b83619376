import { skipUnless } from './skip.ts'

/** Declares a test that is skipped on other systems. */
export const linuxTest = skipUnless(process.platform === 'linux', 'needs Linux')
