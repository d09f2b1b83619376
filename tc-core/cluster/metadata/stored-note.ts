// Reads the notes that a store keeps as JSON. They have no checksum, so only their shape can show damage.

/** Null if the note is missing or damaged. */
export function parseNote<T>(bytes: Buffer | null | undefined, isIntact: (note: T) => boolean): T | null {
  try {
    const note = bytes && JSON.parse(String(bytes))
    return note && isIntact(note) ? note : null
  } catch {
    return null
  }
}
