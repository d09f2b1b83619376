// Tests that read /proc, or use loopback addresses other than 127.0.0.1.
import { skipUnless } from './skip.ts'

/** Declares a test that is skipped on other systems. */
export const linuxTest = skipUnless(process.platform === 'linux', 'needs Linux')
