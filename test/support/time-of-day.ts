// The time of this process can be set to that of a data set: what was open when it was written would have timed out long ago. Imported before
// the product, which looks at the clock when it is loaded, and never goes back.
const RealDate = Date
/** Before every release. */
const BEGINNING = RealDate.UTC(2026, 0)
let ahead = BEGINNING - RealDate.now()

class SetDate extends RealDate {
  constructor(value: number | string | Date = SetDate.now()) {
    super(value)
  }

  static override now(): number {
    return RealDate.now() + ahead
  }
}

globalThis.Date = SetDate as DateConstructor

/** From now on it is `time`, Unix ms, and time passes. Only ever forward. */
export function setTime(time: number): void {
  ahead = time - RealDate.now()
}
