// The types of declarations.js, which must run without a compiler.
export function pruneDeclarations(folder: string, entries: readonly string[]): string[]
