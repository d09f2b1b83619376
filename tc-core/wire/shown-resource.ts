// The names of resources as people may see them. Some contain the password of a database: seata-go uses
// `user:password@tcp(host:3306)/name`.

const HIDDEN = '***'
/** A parameter of a URL or connection string. Its value may be in braces or quotes, and then contain separators. */
const PARAMETER = /((?:password\d?|passwd|pwd|secret|token)=)(?:\{(?:[^}]|\}\})*\}|'[^']*'|"[^"]*")?[^;&]*/gi
/** What may precede the user. */
const START = /^(?:jdbc:oracle:[^:@]*:|(?:jdbc:(?:\w+:)*)?[\w+.-]+:\/\/(?![^@]*@(?:tcp|unix)\())?/
/** The login of seata-go in a list. Its password may contain the comma that separates the names. */
const LOGIN_IN_LIST = /(?<=^|,)(?!jdbc:)([^,:@/]*:)(?:(?!:\/\/)[^@]){0,256}(?=@[^(]{0,256}\()/g
/** The errors of HTTP clients quote the URL of the request, and some its headers. */
const API_KEY =
  /([?&][\w-]{0,30}(?:key|sig|sign|signature|auth)=)[^&\s]+|(\bBearer |\bauthorization\W{1,4}Basic )[\w.~+/=-]{16,}/gi
/** A field in JSON or in a printed object. */
const FIELD =
  /((?:password|passwd|secret|token|(?:api|access|secret|private)[-_]?key|cookie|authorization)\\?["']?: ?\\?(["']))(?:\\[^"]|\\"(?![,}])|(?!\2)[^\\])*/gi
/**
 * A header or field without quotes. Only names count that do not occur in sentences such as "invalid token: expired".
 */
const HEADER = /((?:password|api[-_]?key|[-_](?:token|secret)): ?)(?!YES\)|NO\))[^\s"',\\]+/gi
/** Nothing tells a token in a path, as in the URL of a webhook, from an id. So every long part is hidden. */
const HTTP_PATH = /(https?:\/\/[^\s/]{1,300})(\/[^\s?"']*)/g
const LONG_PART = /[^/]{16,}/g

/**
 * A resource's name without its password. The result is no longer the id, so compare it only with other results of this
 * function.
 */
export function shownResource(resourceId: string): string {
  if (!resourceId.includes('@') && !resourceId.includes('=')) return resourceId
  // A password may contain any character, also another `@`.
  const end = resourceId.lastIndexOf('@')
  const start = START.exec(resourceId)![0].length
  const user = resourceId.slice(start, Math.max(start, end)).search(/[:/]/)
  if (user < 0) return withoutParameters(resourceId)
  const from = start + user + 1
  // If the `@` belongs to a parameter, the rest of that has to be hidden too.
  const around = [...resourceId.matchAll(PARAMETER)].find(
    ({ index, 0: all }) => index < end && end < index + all.length
  )
  const rest = around ? resourceId.slice(around.index + around[0].length) : resourceId.slice(end)
  return withoutParameters(resourceId.slice(0, from)) + HIDDEN + withoutParameters(rest)
}

function withoutParameters(text: string): string {
  return text.replace(PARAMETER, `$1${HIDDEN}`)
}

/**
 * Hides the passwords that would be torn apart when a list of names is split at its commas. Each name still needs
 * {@link shownResource}.
 */
export function withoutListedLogins(resourceIds: string): string {
  return resourceIds.includes('@') ? resourceIds.replace(LOGIN_IN_LIST, `$1${HIDDEN}`) : resourceIds
}

/** Hides the secrets in a message of an RM or another server, which may name resources and quote requests. */
export function shownMessage(text: string): string {
  const shown = /[@=]/.test(text) ? text.replace(/\S+/g, shownResource) : text
  return shown
    .replace(API_KEY, `$1$2${HIDDEN}`)
    .replace(FIELD, `$1${HIDDEN}`)
    .replace(HEADER, `$1${HIDDEN}`)
    .replace(HTTP_PATH, (_, origin, path) => origin + path.replace(LONG_PART, HIDDEN))
}
