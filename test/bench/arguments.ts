// Checks the values on the command lines of the benchmarks.

/** A list with commas. */
export function namesOf<Name extends string>(list: string, known: Readonly<Record<Name, unknown>>): Name[] {
  return list.split(',').map((name) => {
    if (!Object.hasOwn(known, name)) throw new Error(`${name} is none of ${Object.keys(known).join(', ')}`)
    return name as Name
  })
}

export function positive(text: string): number {
  if (!(Number(text) > 0)) throw new Error(`${text} is no positive number`)
  return Number(text)
}
