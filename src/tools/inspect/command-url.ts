import { withoutCredentials } from '../../platform/base/index.ts'

const DATABASE_SERVER = /^(?:postgres(?:ql)?|mysql|mariadb):\/\/(?:([\w.%-]+)(?::[^/?#]*)?@)?/i
/** The parameters of a database's URL that a connection needs, and that hold no secret. */
const KEPT_PARAMETER = /^(?:user|ssl-?mode|sslrootcert|ssl-ca|ssl-?cert|ssl-?key)=[\w.%/~-]+$/i

/** The URL for a command that an operator copies. It has no password. That of a database keeps its user and its TLS files. */
export function commandUrlOf(given: string): string {
  const url = given.trim()
  const shown = withoutCredentials(url)
  const [server, user] = DATABASE_SERVER.exec(url) ?? []
  // With an `@` behind the host, any part may belong to a password with unescaped characters.
  if (server === undefined || url.includes('@', server.length)) return shown

  const kept = (/\?([^#]*)/.exec(url)?.[1] ?? '').split('&').filter((each) => KEPT_PARAMETER.test(each))
  const located = user === undefined ? shown : shown.replace('://', `://${user}@`)
  return kept.length === 0 ? located : `${located}${located.includes('?') ? '&' : '?'}${kept.join('&')}`
}
