// Preloaded into a process of the product with `--import`: its clock is TEST_HOURS_AHEAD hours ahead, and jumps another hour at each SIGUSR2.
const HOUR_MS = 3_600_000
const real = Date.now
let hours = Number(process.env.TEST_HOURS_AHEAD)

Date.now = () => real() + hours * HOUR_MS
process.on('SIGUSR2', () => hours++)
