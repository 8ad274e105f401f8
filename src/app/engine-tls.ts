// Decides which TLS options each connection of an application gets, and refuses options that would leave one unencrypted.
import { checkKnownOptions, normalizeUrl, optionError, withoutCredentials } from '../platform/base/index.ts'
import { checkClientTls, type TlsOptions } from '../platform/engines/index.ts'
import type { ResolvedConnectOptions, TargetTls } from './options.ts'
import type { ResolvedTargets } from './targets.ts'

type Target = keyof TargetTls

/** The option `tls` for the connection of a target to one of its URLs. It is empty if that connection takes none. */
export type EngineTls = (target: Target, url: unknown) => { readonly tls?: TlsOptions }

/** A target without options of its own takes those of the first one with the same URL. */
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
/** A database is unencrypted unless its URL has TLS parameters. */
const UNENCRYPTED = /^(?:redis|valkey|amqp):|^(?:postgres(?:ql)?|mysql|mariadb):(?!.*[?&](?:use)?ssl)/i
/** An embedded server has no TLS, but stands in for one that has, as in the tests of an application. */
const EMBEDDED = /^embedded:/i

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

  return (target, url) => {
    const sameUrl = [...own].find(([other]) => urlsOf(other).includes(url))
    const tls = own.get(target) ?? sameUrl?.[1] ?? shared
    return tls && matches(TAKES_TLS, url) ? { tls } : {}
  }
}

function isPerTarget(tls: ResolvedConnectOptions['tls']): tls is TargetTls {
  return typeof tls === 'object' && tls !== null && TARGETS.some((target) => target in tls)
}

/** Refuses an option that leaves one of its URLs unencrypted, or applies to none of them. */
function checkEncrypted(option: string, urls: readonly unknown[], alternative: string): void {
  const unencrypted = urls.find((url) => matches(UNENCRYPTED, url))
  if (unencrypted !== undefined) throw unencryptedError(option, unencrypted, alternative)
  if (!urls.some((url) => matches(TAKES_TLS, url) || matches(EMBEDDED, url)))
    throw invalid(
      `${option} applies to no URL; a database takes its TLS parameters from its URL, a client has its own settings, and calls between services use provide.tls and consume.tls`,
    )
}

/** The decision log takes no TLS options. */
function checkDecisionLog(log: unknown): void {
  if (matches(UNENCRYPTED, log)) throw unencryptedError('tls', log, PER_TARGET)
  if (matches(TAKES_TLS, log))
    throw invalid(
      `tls does not encrypt the connection to transactions.log ${withoutCredentials(log)}; pass a client of fenbu/coordination with its own tls, ${PER_TARGET}`,
    )
}

function unencryptedError(option: string, url: string, alternative: string): Error {
  const scheme = /^(?:redis|valkey|amqp)(?=:)/i.exec(url)?.[0]
  const remedy = scheme ? `write ${scheme}s:` : 'put the TLS parameters of the database into its URL'
  return invalid(
    `${option} does not encrypt the connection to ${withoutCredentials(url)}; ${remedy}, ${alternative}`,
  )
}

function matches(pattern: RegExp, url: unknown): url is string {
  return typeof url === 'string' && pattern.test(url)
}

function invalid(problem: string): Error {
  return optionError('OPTION_INVALID', `connect: ${problem}`)
}
