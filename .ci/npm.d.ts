export const NPM: readonly [program: string, ...args: string[]]
