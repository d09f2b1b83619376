// Stored recordings, for machines without strace.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'
import type { Step } from './trace.ts'

const fileOf = (scheme: string) => join(import.meta.dirname, `${scheme}.steps.br`)

/** Converts bytes to text with one character per byte, so that repetitions stay visible to the compression. */
export function saveSteps(scheme: string, steps: readonly Step[]): void {
  const text = JSON.stringify(
    steps.map((step) => ('bytes' in step ? { ...step, bytes: step.bytes.toString('latin1') } : step))
  )
  writeFileSync(fileOf(scheme), brotliCompressSync(text))
}

export function savedSteps(scheme: string): Step[] {
  const steps = JSON.parse(brotliDecompressSync(readFileSync(fileOf(scheme))).toString())
  return steps.map((step: { bytes?: string }) =>
    step.bytes === undefined ? step : { ...step, bytes: Buffer.from(step.bytes, 'latin1') }
  )
}
