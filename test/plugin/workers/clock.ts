// Preloaded into a process of the product with `--import`, and so into its workers: its clock is TEST_CLOCK_AHEAD ms ahead of the real one.
import { setTime } from '../../support/time-of-day.ts'

setTime(Math.round(performance.timeOrigin + performance.now()) + Number(process.env.TEST_CLOCK_AHEAD))
