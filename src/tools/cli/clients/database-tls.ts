import { withoutCredentials } from '../../../platform/base/index.ts'
import { cliError } from '../errors.ts'
import { withHome } from '../input/paths.ts'
import { readTls, type TlsFlags } from '../input/tls.ts'

/** The URL parameters of each dialect: the mode that verifies the server's name, then the CA, certificate and key. */
const PARAMETERS = {
  postgres: ['sslmode=verify-full', 'sslrootcert', 'sslcert', 'sslkey'],
  mysql: ['ssl-mode=VERIFY_IDENTITY', 'ssl-ca', 'ssl-cert', 'ssl-key'],
} as const

const DATABASE_SERVER = /^\s*(?:postgres(?:ql)?|mysql|mariadb):/i

/** True for the engines that take their TLS settings only from the URL. */
export function isDatabaseServer(url: string): boolean {
  return DATABASE_SERVER.test(url)
}

export function hasTlsParameters(url: string): boolean {
  return /[?&](?:use)?ssl/i.test(url)
}

/** Adds the files of the `--tls-*` flags to the URL of a database. Throws `CLI_ARGUMENT_INVALID`. */
export function withDatabaseTls(url: string, flags: TlsFlags): string {
  if (readTls(flags) === undefined) return url
  const invalid = (reason: string): Error =>
    cliError('CLI_ARGUMENT_INVALID', `--tls-… cannot apply to ${withoutCredentials(url)}: ${reason}`)
  if (/^\s*sqlite:/i.test(url)) throw invalid('it is a file; leave the flags out')
  if (hasTlsParameters(url))
    throw invalid('the URL has its own TLS parameters; use either those or the flags')
  const [mode, ...names] = PARAMETERS[/^\s*postgres/i.test(url) ? 'postgres' : 'mysql']
  const files = [flags.tlsCa, flags.tlsCert, flags.tlsKey].flatMap((file, at) =>
    file === undefined ? [] : `${names[at]}=${encodeURIComponent(withHome(file))}`,
  )
  return `${url.trim()}${url.includes('?') ? '&' : '?'}${[mode, ...files].join('&')}`
}
