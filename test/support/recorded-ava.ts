// What test files get in place of ava while a batch loads them: see batch.ts.

export interface Declaration {
  /** `['serial', 'skip']` for `test.serial.skip(…)`. */
  readonly modifiers: readonly string[]
  readonly args: readonly unknown[]
}

export const declarations: Declaration[] = []

function recorder(modifiers: readonly string[]): unknown {
  return new Proxy((...args: unknown[]) => void declarations.push({ modifiers, args }), {
    get: (_, name) => recorder([...modifiers, String(name)])
  })
}

export default recorder([])
