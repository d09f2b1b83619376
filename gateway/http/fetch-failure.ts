// Why a request with `fetch` has failed.

/** Its own message only says that it did. The refusal of a proxy is even the cause of a cause. */
export function reasonOf(error: unknown): string {
  const { message, code, cause } = error as NodeJS.ErrnoException
  return (cause instanceof Error && reasonOf(cause)) || message || code || ''
}
