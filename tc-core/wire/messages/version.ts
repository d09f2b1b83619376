// Client versions as comparable numbers: major * 1,000,000 + minor * 1,000 + patch.

export const V0_7_1 = 7_001
export const V1_5_0 = 1_005_000
export const V1_6_0 = 1_006_000
export const V1_7_0 = 1_007_000
export const V2_0_0 = 2_000_000
export const V2_1_0 = 2_001_000
export const V2_3_0 = 2_003_000
export const V2_4_0 = 2_004_000
export const V2_5_0 = 2_005_000
export const V2_7_0 = 2_007_000

/**
 * Parses `a.b.c[-SUFFIX]` and ignores the suffix. An empty or invalid version is 0, older than all others (as in Java).
 */
export function parseVersion(text: string): number {
  const m = /^(\d{1,3})(?:\.(\d{1,3}))?(?:\.(\d{1,3}))?/.exec(text)
  if (!m) return 0
  return Number(m[1]) * 1_000_000 + Number(m[2] ?? 0) * 1_000 + Number(m[3] ?? 0)
}
