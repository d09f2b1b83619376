// Lists of transaction names. A name may contain spaces, and Java's also commas: `purchase(java.lang.String, int), POST /orders`.

/** Splits a list outside of parentheses, and writes parameters as Java does. */
export function splitNames(list: string): string[] {
  const items = list.match(/(?:\([^()]*\)|[^,;\n])+/g) ?? []
  return items.map((item) => item.trim().replace(/,\s*/g, ', ')).filter((name) => name !== '')
}

/** `*` stands for all names, and `purchase` also for `purchase(int)`. A name that looks like a list itself needs all its parts. */
export function nameMatcher(list: string): (name: string) => boolean {
  const names = new Set(splitNames(list))
  if (names.has('*')) return () => true
  return (name) => {
    const parts = splitNames(name)
    return parts.length > 0 && parts.every((part) => names.has(part) || names.has(part.split('(', 1)[0]!))
  }
}
