// What the judge has measured in one run, and which rules were broken.
export class Verdict {
  readonly broken: string[] = []
  readonly notes: string[] = []

  #note(rule: string, seen: string, holds: boolean): void {
    this.notes.push(`${rule}: ${seen}`)
    if (!holds) this.broken.push(rule)
  }

  atLeast(rule: string, value: number, least: number): void {
    this.#note(rule, `${+value.toFixed(2)}, at least ${least}`, value >= least)
  }

  atMost(rule: string, value: number, most: number): void {
    this.#note(rule, `${+value.toFixed(2)}, at most ${most}`, value <= most)
  }

  none(rule: string, errors: readonly (readonly [text: string, count: number])[]): void {
    this.#note(rule, errors.map(([text, count]) => `${count} times ${text}`).join('; ') || 'no error', !errors[0])
  }

  /** Takes the terms of the fragments. */
  sameLeads(before: readonly number[], after: readonly number[]): void {
    const changes = before.reduce((sum, term, fragment) => sum + after[fragment]! - term, 0)
    this.atMost('no lead is lost', changes, 0)
  }
}
