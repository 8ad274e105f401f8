// Decides which TLS options each connection of an application gets, and refuses options that would leave one unencrypted.
import {
  checkKnownOptions,
  normalizeUrl,
  optionError,
  withoutCredentials,
} from '../../platform/base/index.ts'
import { addressesOf, isMysql, isPostgres, isUnencryptedScheme } from '../../platform/engines/index.ts'
import { checkClientTls, type TlsOptions } from '../../platform/host/index.ts'
import { mysqlRequiresTls } from '../../sql/connection/mysql/shared.ts'
import { postgresRequiresTls } from '../../sql/connection/postgres/shared.ts'
import type { ResolvedConnectOptions, TargetTls } from '../options.ts'
import type { ResolvedTargets } from './targets.ts'

type Target = keyof TargetTls

/** The option `tls` for the connection of a target to one of its URLs. It is empty if that connection takes none. */
export type EngineTls = (target: Target, url: unknown) => { readonly tls?: TlsOptions }

/** A target without options of its own takes those of the first one with the same URL, or else on the same server. */
const TARGETS: readonly Target[] = [
  'coordination',
  'registry',
  'lock',
  'ids',
  'kv',
  'session',
  'limits',
  'mq',
]

const TAKES_TLS = /^(?:zookeeper|fenbu|etcd|consul|nacos|amqps|rediss|valkeys):/i
/** An embedded server has no TLS, but stands in for one that has, as in the tests of an application. */
const EMBEDDED = /^embedded:/i

const LOG_REMEDY = 'pass a client of fenbu/coordination with its own tls as transactions.log'
const PER_TARGET = 'or name the targets that tls is for, as in tls: { coordination: { ca } }'

/** Throws `OPTION_…` and `HOST_TLS_INVALID`. */
export function resolveEngineTls(targets: ResolvedTargets, options: ResolvedConnectOptions): EngineTls {
  const urlsOf = (target: Target): readonly unknown[] =>
    target === 'registry' ? targets.registries : [targets[target]]

  const named = isPerTarget(options.tls) ? options.tls : undefined
  const shared = named ? undefined : (options.tls as TlsOptions | undefined) || undefined
  if (shared) {
    checkClientTls(shared)
    const urls = TARGETS.flatMap(urlsOf)
    checkEncrypted('tls', urls, PER_TARGET)
    checkDecisionLog(normalizeUrl(options.transactions?.log))
  }
  if (named) checkKnownOptions('connect: tls', named, TARGETS)

  const own = new Map<Target, TlsOptions>()
  for (const target of TARGETS) {
    const ofModule = target === 'registry' || target === 'limits' ? options[target].tls : undefined
    const tls = ofModule || named?.[target]
    const where = ofModule ? `${target}.tls` : `tls.${target}`
    if (ofModule && named?.[target]) throw invalid(`give either ${where} or tls.${target}, not both`)
    if (tls) {
      checkClientTls(tls, where)
      checkEncrypted(where, urlsOf(target), `or leave ${where} out`)
    }
    // The other targets derive from these two, and must not change their options.
    const effective = tls || (target === 'coordination' || target === 'registry' ? shared : undefined)
    if (effective) own.set(target, effective)
  }

  const onSameServer = (url: unknown): readonly [Target, TlsOptions] | undefined =>
    [...own].find(([other]) => urlsOf(other).includes(url)) ??
    [...own].find(([other]) =>
      urlsOf(other).some((each) => matches(TAKES_TLS, each) && sharesServer(each, url)),
    )

  const refuseOnSameServer = (url: string, remedy: string): void => {
    const [other] = onSameServer(url) ?? []
    if (other === undefined) return
    throw invalid(
      `the tls of ${other} does not encrypt the connection to ${withoutCredentials(url)} on the same server; ${remedy}`,
    )
  }
  for (const url of TARGETS.flatMap(urlsOf))
    if (typeof url === 'string' && isUnencryptedScheme(url)) refuseOnSameServer(url, remedyFor(url))
  const log = normalizeUrl(options.transactions?.log)
  if (matches(TAKES_TLS, log)) refuseOnSameServer(log, LOG_REMEDY)

  return (target, url) => {
    const tls = own.get(target) ?? onSameServer(url)?.[1] ?? shared
    return tls && matches(TAKES_TLS, url) ? { tls } : {}
  }
}

function sharesServer(url: string, other: unknown): boolean {
  const serversOf = (text: string): string[] =>
    addressesOf(text).map(({ host, port }) => `${host.toLowerCase()} ${port}`)
  return typeof other === 'string' && serversOf(url).some((server) => serversOf(other).includes(server))
}

/** True if a connection to the URL may be unencrypted, whatever the option `tls` says. */
function isUnencrypted(url: unknown): boolean {
  if (typeof url !== 'string') return false
  if (isPostgres(url)) return !postgresRequiresTls(url)
  return isMysql(url) ? !mysqlRequiresTls(url) : isUnencryptedScheme(url)
}

function isPerTarget(tls: ResolvedConnectOptions['tls']): tls is TargetTls {
  return typeof tls === 'object' && tls !== null && TARGETS.some((target) => target in tls)
}

/** Refuses an option that leaves one of its URLs unencrypted, or applies to none of them. */
function checkEncrypted(option: string, urls: readonly unknown[], alternative: string): void {
  const unencrypted = urls.find(isUnencrypted)
  if (unencrypted !== undefined) throw unencryptedError(option, unencrypted as string, alternative)
  if (!urls.some((url) => matches(TAKES_TLS, url) || matches(EMBEDDED, url)))
    throw invalid(
      `${option} applies to no URL, so remove it; a database takes its TLS parameters from its URL, a client has its own settings, and calls between services use provide.tls and consume.tls`,
    )
}

/** The decision log takes no TLS options. */
function checkDecisionLog(log: unknown): void {
  if (isUnencrypted(log)) throw unencryptedError('tls', log as string, PER_TARGET)
  if (matches(TAKES_TLS, log))
    throw invalid(
      `tls does not encrypt the connection to transactions.log ${withoutCredentials(log)}; ${LOG_REMEDY}, ${PER_TARGET}`,
    )
}

function unencryptedError(option: string, url: string, alternative: string): Error {
  return invalid(
    `${option} does not encrypt the connection to ${withoutCredentials(url)}; ${remedyFor(url)}, ${alternative}`,
  )
}

function remedyFor(url: string): string {
  if (isUnencryptedScheme(url)) return `write ${url.slice(0, url.indexOf(':'))}s:`
  const mode = isPostgres(url) ? 'sslmode=verify-full' : 'ssl-mode=VERIFY_IDENTITY'
  return `put the TLS parameters of the database into its URL, such as ${mode}`
}

function matches(pattern: RegExp, url: unknown): url is string {
  return typeof url === 'string' && pattern.test(url)
}

function invalid(problem: string): Error {
  return optionError('OPTION_INVALID', `connect: ${problem}`)
}
