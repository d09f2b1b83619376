// Reads the API on a machine that may be so busy that a fragment answers too late.
import { eventually } from './eventually.ts'

/** Waits for an answer that does not call itself incomplete. */
export async function wholeAnswer<T>(url: string, isWhole = (_: T) => true): Promise<T> {
  let json: (T & { reasons?: unknown[] }) | undefined
  await eventually(async () => {
    const answer = await fetch(url)
    json = (await answer.json()) as T & object
    return answer.ok && !json.reasons?.length && isWhole(json)
  }, `a whole answer of ${url}`)
  return json!
}
