// Sizes and durations with a unit, as Spring and Kubernetes write them: `64MB`, `30s`, `PT1M30S`.

/** What the number of an option counts. */
export type Unit = 'bytes' | 'ms' | 'seconds' | 'days'

const MS = { ms: 1, s: 1_000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 } as const
const MS_OF: Readonly<Record<Exclude<Unit, 'bytes'>, number>> = { ms: 1, seconds: MS.s, days: MS.d }
const WITH_UNIT = /^([+-]?\d+(?:\.\d+)?)\s*([a-z]+)$/
const ISO_8601 = /^p(?=.*\d)(?:(\d+)d)?(?:t(?:(\d+)h)?(?:(\d+)m)?(?:(\d+(?:\.\d{1,3})?)s)?)?$/

/**
 * Converts a text with a unit into `unit`. Returns undefined if the text has no unit of this kind, or is not a whole
 * number of `unit`. As in Spring, a KB has 1,024 bytes.
 */
export function amountOf(text: string, unit: Unit): number | undefined {
  // Refuse three digits after a point, which may be a thousands separator.
  if (/^[+-]?\d+\.\d{3}/.test(text)) return undefined
  const lower = text.toLowerCase()
  const exact = unit === 'bytes' ? bytesOf(lower) : millisecondsOf(lower) / MS_OF[unit]
  // 1.1 * 1000 is not exactly 1100.
  const amount = Math.round(exact)
  return Number.isSafeInteger(amount) && Math.abs(exact - amount) < 1e-9 ? amount : undefined
}

function bytesOf(text: string): number {
  const [, number, name = ''] = WITH_UNIT.exec(text) ?? []
  const power = name === 'b' ? 0 : /^[kmgt]i?b?$/.test(name) ? 'kmgt'.indexOf(name[0]!) + 1 : Number.NaN
  return Number(number) * 1024 ** power
}

/** Converts a duration with a lower-case unit into ms. Returns NaN for any other text. */
export function millisecondsOf(text: string): number {
  const parts = ISO_8601.exec(text)?.slice(1)
  if (parts) return [MS.d, MS.h, MS.m, MS.s].reduce((sum, ms, i) => sum + ms * Number(parts[i] ?? 0), 0)
  const [, number, name] = WITH_UNIT.exec(text) ?? []
  return Number(number) * MS[name as keyof typeof MS]
}
