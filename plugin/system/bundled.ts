// The coordinator loads some of its files late, and by their paths. In a bundle that fails with errors that explain
// nothing. It is only a warning, because a coordinator in memory may never need those files.
export function warnIfBundled(): void {
  if (/\/system\/bundled\.[jt]s\b/.test(String(import.meta.url))) return
  const text = 'fastify-seata is bundled, so its coordinator cannot load all its files: mark the package as external'
  process.emitWarning(text, { code: 'SEATA_BUNDLED' })
}
