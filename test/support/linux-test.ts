// Tests that read /proc, or use loopback addresses other than 127.0.0.1.
import test from 'ava'

/** Declares a test that is skipped on other systems. */
export const linuxTest = process.platform === 'linux' ? test.serial : test.serial.skip
