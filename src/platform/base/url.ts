import { builtInTypeOf } from './opaque.ts'
import { optionError } from './options.ts'

/** A `URL` object, described by shape because the pure zone has no such class. */
export interface UrlObject {
  readonly href: string
  readonly protocol: string
  readonly pathname: string
}

const SCHEME = /^[a-z][a-z0-9+.-]*:/i
const PARTS = /^([a-z][a-z0-9+.-]*):\/\/([^/?#]*)(.*)$/is
const HOST = /^(?:\[[^\]]+\]|[^:[\]]*)(?::\d+)?$/
/** Schemes whose path is a file or znode path, which is taken literally. */
const LITERAL_PATH = /^(?:sqlite|embedded|zookeeper|fenbu):/
/** Schemes that are read by a WHATWG parser, for which the last `@` in front of the host ends the password. */
const LENIENT = /^(?:postgres(?:ql)?|mysql|mariadb|rediss?|valkeys?|https?)$/
/** Query parameters that say where the server is. Any other may hold a secret, so it is never shown. */
const SHOWN_PARAMETER = /^(?:host|port|db|dbname|socket|socketPath|sentinel|cluster|namespace|group)=[^@]*$/

export function isUrlObject(value: unknown): value is UrlObject {
  return typeof value === 'object' && value !== null && builtInTypeOf(value) === 'URL'
}

/** A URL as a string without surrounding white space and with a lower-case scheme. Other values pass through. */
export function normalizeUrl<Other = never>(
  url: string | UrlObject | Other,
): string | Exclude<Other, UrlObject> {
  if (isUrlObject(url)) return textOf(url)
  if (typeof url !== 'string') return url as Exclude<Other, UrlObject>
  return url.trim().replace(SCHEME, (scheme) => scheme.toLowerCase())
}

/** Normalizes a URL argument. Throws `OPTION_INVALID` if its password is not percent-encoded. */
export function urlOption(where: string, url: unknown): string {
  const text = String(normalizeUrl(url))
  const problem = unescapedPasswordProblem(text)
  if (problem !== undefined) throw optionError('OPTION_INVALID', `${where}: ${problem}`)
  return text
}

/** An error message, without the password, if a normalized URL has one that is not percent-encoded. */
export function unescapedPasswordProblem(url: string): string | undefined {
  if (!hasUnescapedPassword(url)) return undefined
  return `the user name or password in ${withoutCredentials(url)} has an unescaped character; percent-encode it with encodeURIComponent() (@ is %40, / is %2F, ? is %3F, # is %23, % is %25)`
}

/** A URL for messages, logs and status: without user, password, fragment and query parameters that may be secret. */
export function withoutCredentials(given: string): string {
  const url = given.trim()
  if (/^(?:static|embedded|sqlite):/i.test(url)) return url.replace(/\?.*/s, '')
  const [scheme = ''] = /^(?:jdbc:)?[a-z][a-z0-9+.-]*:\/\//i.exec(url) ?? []
  const rest = url.slice(scheme.length)
  const end = credentialsEnd(url, rest)
  // An `@` behind `?name=` may also be inside a password of the query, so neither side of it is safe to show.
  if (/\?.*=/s.test(rest.slice(0, end))) return `${scheme}…`
  const [, address = '', query = ''] = /^([^?#]*)(?:\?([^#]*))?/.exec(rest.slice(end))!
  const shown = query.split('&').filter((parameter) => SHOWN_PARAMETER.test(parameter))
  // A connection string of another syntax, such as `host=db password=secret`.
  const masked = address.replace(/(password|pwd)\s*=.*/is, '$1=…')
  return `${scheme}${masked}${shown.length === 0 ? '' : `?${shown.join('&')}`}`
}

/** Index in `rest`, the URL without its scheme, behind everything that may be a password. */
function credentialsEnd(url: string, rest: string): number {
  const [, scheme = '', authority = '', tail = ''] = PARTS.exec(url) ?? []
  if (scheme === '' || hasUnescapedPassword(url)) return rest.lastIndexOf('@') + 1
  // `user:123/abc@host` is a valid URL, but more probably has a password than an `@` in its database name.
  const isAmbiguous = authority.includes(LITERAL_PATH.test(url) ? '@' : ':') && /^[^?]*@/.test(tail)
  return (isAmbiguous ? rest.split('?')[0]! : authority).lastIndexOf('@') + 1
}

function hasUnescapedPassword(url: string): boolean {
  const [, scheme = '', authority = '', tail = ''] = PARTS.exec(url) ?? []
  const at = authority.lastIndexOf('@')
  // A `/`, `?` or `#` in the password ends the authority early, and leaves the real `@` in the tail.
  if (tail.includes('@') && authority.includes(':')) {
    const hosts = authority.slice(at + 1).split(',')
    if (!hosts.every((host) => HOST.test(host))) return true
    const outsideValues = tail.replace(/([?&][\w.-]+=)[^&#]*/g, '$1')
    if (/[?#].*@|@[^/@]+:\d+(?:[/,?]|$)/s.test(outsideValues)) return true
    if (!LITERAL_PATH.test(url) && /@[^/@]+\//.test(outsideValues)) return true
  }
  const userInfo = authority.slice(0, Math.max(at, 0))
  if (userInfo.includes('@') && !LENIENT.test(scheme)) return true
  // `pg` takes a stray `%` literally.
  return !scheme.startsWith('postgres') && decoded(userInfo) === undefined
}

/** The `URL` class percent-encodes spaces and non-ASCII characters, which a literal path must get back. */
function textOf({ href, protocol, pathname }: UrlObject): string {
  if (!LITERAL_PATH.test(protocol) || !href.endsWith(pathname)) return href
  return href.slice(0, href.length - pathname.length) + (decoded(pathname) ?? pathname)
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}

/** The end of the refusal of an SQL or Redis URL as a broker. It is empty for other URLs. */
export function jobQueueHint(url: string): string {
  if (!/^\s*(?:postgres(?:ql)?|mysql|mariadb|sqlite|rediss?|valkeys?)[:+-]/i.test(url)) return ''
  return '. Without a broker, use fenbu/workflow as a job queue in your SQL database: see the guide "A job queue", docs/guide/job-queue.md'
}
