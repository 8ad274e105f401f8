import { engineUrl, invalidEngineUrl } from '../../../platform/engines/index.ts'
import { checkTlsFiles } from './tls-files.ts'

const CONNECT_TIMEOUT_MS = 5_000

/** Options of a `Client` or `Pool` of `pg`. */
export interface PostgresConfig {
  readonly connectionString: string
  readonly connectionTimeoutMillis: number
}

/** A PostgreSQL URL, with the libpq parameters that `pg` ignores translated for it. */
export interface PostgresUrl {
  readonly config: PostgresConfig
  /** For `sslmode=prefer` and `allow`: the options to use if the server has no TLS. */
  readonly withoutTls: PostgresConfig | undefined
}

interface ProbeClient {
  connect(): Promise<unknown>
  end(): Promise<void>
  on(event: 'error', listener: () => void): unknown
}

/** Throws `ENGINE_URL_INVALID` and `HOST_TLS_INVALID`. */
export function parsePostgresUrl(given: string): PostgresUrl {
  const url = engineUrl(given)
  // Not the `URL` class: it refuses `postgres://user@/database?host=/run/postgresql`.
  const [, origin, path = '', query] = /^([^/]*\/\/[^/?]*)([^?]*)(?:\?(.*))?$/s.exec(url) ?? []
  const config = { connectionString: url, connectionTimeoutMillis: CONNECT_TIMEOUT_MS }
  if (origin === undefined) return { config, withoutTls: undefined }
  const parameters = new URLSearchParams(query)
  const host = origin.slice(Math.max(origin.lastIndexOf('@'), origin.indexOf('//') + 1) + 1)
  if (host.includes(','))
    throw invalidEngineUrl(
      url,
      'the driver pg connects to one host; name the primary, or a proxy in front of it',
    )
  if (!URL.canParse(`postgres://${host}`))
    throw invalidEngineUrl(url, 'invalid host or port; write postgres://user:password@host:5432/database')
  checkTlsFiles(url, parameters)
  const database = parameters.get('dbname')
  const start = `${origin}${database === null ? path : `/${encodeURI(database)}`}`
  const timeoutSeconds = Number(parameters.get('connect_timeout'))
  const configOf = (text: string | undefined): PostgresConfig => ({
    connectionString: text === undefined ? start : `${start}?${text}`,
    connectionTimeoutMillis: timeoutSeconds > 0 ? timeoutSeconds * 1000 : CONNECT_TIMEOUT_MS,
  })
  const optionalTls = /(?<=^|&)sslmode=(?:prefer|allow)(?=&|$)/
  if (query === undefined || !optionalTls.test(query))
    return { config: configOf(query), withoutTls: undefined }
  // As in libpq, optional TLS does not verify the certificate.
  const mode = parameters.get('uselibpqcompat') === 'true' ? 'prefer' : 'no-verify'
  return {
    config: configOf(query.replace(optionalTls, `sslmode=${mode}`)),
    withoutTls: configOf(query.replace(optionalTls, 'sslmode=disable')),
  }
}

/** True if the URL makes `pg` refuse a server without TLS. Throws like `parsePostgresUrl`. */
export function postgresRequiresTls(url: string): boolean {
  const { config, withoutTls } = parsePostgresUrl(url)
  // As in `pg`, the last value of a parameter counts.
  const query = new URLSearchParams(/\?(.*)/s.exec(config.connectionString)?.[1])
  const { ssl, sslmode, sslrootcert, sslcert, sslkey, sslnegotiation } = Object.fromEntries(query)
  if (withoutTls !== undefined || sslmode === 'disable') return false
  if (sslmode || sslrootcert || sslcert || sslkey) return true
  return ssl === undefined ? sslnegotiation === 'direct' : !['', '0', 'false'].includes(ssl)
}

/** The options to connect with. If the URL makes TLS optional, a probe connection finds out whether the server has it. */
export async function postgresConfig(
  { config, withoutTls }: PostgresUrl,
  Client: new (config: PostgresConfig) => ProbeClient,
): Promise<PostgresConfig> {
  if (withoutTls === undefined) return config
  const probe = new Client(config)
  probe.on('error', () => {})
  try {
    await probe.connect()
    await probe.end()
    return config
  } catch (error) {
    // The real connection reports any other failure.
    return /does not support SSL/.test(String(error)) ? withoutTls : config
  }
}
