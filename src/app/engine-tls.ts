// Decides which connections get the options `tls` and `registry.tls` of an application.
import { withoutCredentials } from '../platform/base/index.ts'
import { isSecureRedis, type TlsOptions } from '../platform/engines/index.ts'
import { warn } from '../platform/telemetry/index.ts'
import type { ResolvedConnectOptions, StoreTls } from './options.ts'
import type { ResolvedTargets } from './targets.ts'

/** An embedded server listens on loopback without TLS, and a database takes its settings from its URL. */
const TAKES_TLS = /^(?:zookeeper|fenbu|etcd|consul|nacos|amqps|rediss|valkeys):/i
const UNENCRYPTED = /^(?:redis|valkey|amqp):|^(?:postgres(?:ql)?|mysql|mariadb):(?!.*[?&](?:use)?ssl)/i

/** The option `tls` for a connection to this URL, if its scheme takes one. */
export function tlsFor(url: unknown, tls: TlsOptions | undefined): { readonly tls?: TlsOptions } {
  return tls && typeof url === 'string' && TAKES_TLS.test(url) ? { tls } : {}
}

/** The TLS options of a registry, for the rules and limits in its engine. */
export function registryTls(url: string, options: ResolvedConnectOptions): { readonly tls?: TlsOptions } {
  return tlsFor(url, options.registry.tls ?? options.tls)
}

/** The TLS options for locks, ids, data sets and sessions. */
export function storeTls(
  url: unknown,
  { registries, coordination }: ResolvedTargets,
  options: ResolvedConnectOptions,
): StoreTls {
  const isRegistry = registries.includes(url as string) && url !== coordination
  if (isSecureRedis(url) && url === registries[0]) return { ...registryTls(url, options), isShared: false }

  const tls = options.tls ?? (isRegistry ? options.registry.tls : undefined)
  return { ...tlsFor(url, tls), isShared: isSecureRedis(url) }
}

/** The option `tls` cannot encrypt these connections, and its user may believe that it does. */
export function warnOfUnencrypted(targets: ResolvedTargets, { tls }: ResolvedConnectOptions): void {
  if (tls === undefined) return
  const { registries, limits, lock, ids, mq, session } = targets
  const urls = [...registries, limits, lock, ids, mq, session].filter(
    (url): url is string => typeof url === 'string' && UNENCRYPTED.test(url),
  )
  for (const url of new Set(urls.map(withoutCredentials)))
    warn(
      `connect: the option tls does not apply to ${url}; to encrypt that connection, write rediss: or amqps:, or put the TLS parameters into the URL of a database`,
      { type: 'FenbuTls' },
    )
}
