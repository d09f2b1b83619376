// Draws the rate and the p99 latency of both servers in the long run, second by second.
import type { LongRun } from '../bench/long.ts'
import { formatted } from '../bench/report.ts'
import { type Measured, readResult } from '../bench/results.ts'

const [WIDTH, HEIGHT, LEFT, RIGHT, PANEL_HEIGHT] = [820, 500, 64, 800, 160]
const COLORS = ['#c2570c', '#1d4ed8']

interface Panel {
  readonly title: string
  readonly bottom: number
  readonly lines: readonly (readonly (number | null)[])[]
  readonly ticks: readonly number[]
  scale(value: number): number
}

const text = (x: number, y: number, content: string, more = ''): string =>
  `<text x="${x}" y="${y}" ${more}>${content}</text>`
const xOf = (share: number): number => Number((LEFT + share * (RIGHT - LEFT)).toFixed(1))
const range = (first: number, last: number): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i)

function draw({ title, bottom, lines, ticks, scale }: Panel): string[] {
  const [least, most] = [scale(ticks[0]!), scale(ticks.at(-1)!)]
  const yOf = (value: number) => Math.round(bottom - (PANEL_HEIGHT * (scale(value) - least)) / (most - least))
  const grid = ticks.flatMap((tick) => [
    `<path d="M${LEFT} ${yOf(tick)}H${RIGHT}" stroke="#e5e7eb"/>`,
    text(LEFT - 8, yOf(tick) + 4, formatted(tick, 0), 'text-anchor="end"')
  ])
  const curves = lines.map((values, line) => {
    const points = values.flatMap((value, i) => (value === null ? [] : `${xOf((i + 1) / values.length)},${yOf(value)}`))
    return `<polyline fill="none" stroke="${COLORS[line]}" stroke-linejoin="round" points="${points.join(' ')}"/>`
  })
  return [text(LEFT, bottom - PANEL_HEIGHT - 12, title, 'font-weight="bold"'), ...grid, ...curves]
}

export function longRunChart(): string {
  const { machine, result } = readResult<Record<string, Measured>>('long')!
  const runs = (result.long!.raw as { rounds: LongRun[] }).rounds
  const [rates, p99s] = [runs.map((run) => run.rates), runs.map((run) => run.p99s)]
  const step = 500 * Math.ceil(Math.max(...rates.flat()) / 4 / 500)
  const powers = p99s.flat().flatMap((ms) => (ms ? Math.log10(ms) : []))
  const minutes = rates[0]!.length / 60
  const names = [`Seata ${machine.seata}, raft mode`, `fastify-seata on etcd, commit ${machine.commit}`]
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="13" fill="#1f2937">`,
    '<title>Rate and p99 latency of both servers over time</title>',
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="#fff"/>`,
    ...names.map((name, i) => text(LEFT + 300 * i, 24, `— ${name}`, `fill="${COLORS[i]}"`)),
    ...draw({
      title: 'Transactions per second',
      bottom: 230,
      lines: rates,
      ticks: range(0, 4).map((i) => i * step),
      scale: Number
    }),
    ...draw({
      title: 'p99 latency in ms, on a logarithmic scale',
      bottom: 445,
      lines: p99s,
      ticks: range(Math.floor(Math.min(...powers)), Math.ceil(Math.max(...powers))).map((power) => 10 ** power),
      scale: Math.log10
    }),
    ...range(0, Math.floor(minutes)).map((minute) =>
      text(xOf(minute / minutes), 466, String(minute), 'text-anchor="middle"')
    ),
    text(xOf(0.5), 488, 'minutes', 'text-anchor="middle"'),
    '</svg>\n'
  ].join('\n')
}
