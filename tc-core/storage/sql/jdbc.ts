// Turns a JDBC URL into one of ours with the same meaning.

/** Other URLs stay as they are. In ours, `useSSL=true` checks the certificate, and in MySQL's JDBC driver it does not. */
export function withoutJdbc(url: string): string {
  const isUnchecked =
    /^jdbc:mysql:.*[?&]useSSL=(true|yes)(&|$)/is.test(url) && !/[?&]verifyServerCertificate=/i.test(url)
  return url.replace(/^jdbc:/i, '') + (isUnchecked ? '&verifyServerCertificate=false' : '')
}
