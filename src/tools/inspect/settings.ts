import {
  describeError,
  describeProblem,
  isFenbuError,
  propertyOf,
  withoutCredentials,
} from '../../platform/base/index.ts'
import { accessProblemOf } from '../../platform/engines/index.ts'
import type { ClientCredentials } from '../../rpc/index.ts'
import type { PeerCredentials } from '../../server/cluster/peers/index.ts'
import { inspectError } from './errors.ts'
import { type DatabaseTarget, parseDatabaseTarget } from './transactions/index.ts'
import type { Failure, Source } from './types.ts'
import { shortText } from './values.ts'

export type Certificates = Readonly<Partial<Record<'ca' | 'cert' | 'key', string>>>

/** The sources that are tables in the application's databases. */
export type DatabaseSource = 'outbox' | 'workflows'

/** The engines of one deployment, and how to reach them. */
export interface InspectSettings {
  /** Only `registry` and `cluster` can have several URLs. Those of `cluster` are `host:port`. */
  readonly urls: Readonly<Partial<Record<Exclude<Source, DatabaseSource>, readonly string[]>>>
  /** The store of the governance rules. */
  readonly rules?: string | undefined
  /** The URLs of the databases of transactions, by name. Their outboxes and workflows are listed too. */
  readonly databases: Readonly<Record<string, string>>
  /** Further databases with an outbox. */
  readonly outboxes: readonly DatabaseTarget[]
  /** Further databases with workflows. */
  readonly workflows?: readonly DatabaseTarget[]
  /** The SQL databases of the registry and the locks. Their outboxes and workflows are listed too. */
  readonly engineDatabases?: readonly DatabaseTarget[]
  readonly schema?: string | undefined
  /** True to list and call the Dubbo providers of the registry. */
  readonly isDubbo?: boolean | undefined
  /** Applies to the schemes that can have TLS, as in `connect()`. A database has its own in its URL. */
  readonly tls?: Certificates | undefined
  readonly hasTlsProviders?: boolean | undefined
  readonly providerCredentials?: ClientCredentials | undefined
  /** The file of `providerCredentials`, for the equivalent command of a call. */
  readonly providerCredentialsFile?: string | undefined
  /** `user:password` for ZooKeeper and fenbu servers. */
  readonly digest?: string | undefined
  readonly clusterCredentials?: PeerCredentials
  /** Time limit of each request to an engine or a provider, in ms. */
  readonly timeoutMs: number
}

export const SOURCES: readonly Source[] = [
  'registry',
  'coordination',
  'lock',
  'mq',
  'management',
  'log',
  'outbox',
  'workflows',
  'cluster',
]

export function flagOf(source: Source): string {
  return `--${source}`
}

/** The address of a source without credentials; undefined if it has none. */
export function addressOf(settings: InspectSettings, source: Source): string | undefined {
  const isTable = source === 'outbox' || source === 'workflows'
  const all = isTable ? databasesOf(settings, source).map(({ url }) => url) : (settings.urls[source] ?? [])
  return all.map(withoutCredentials).join(isTable ? '\n' : ',') || undefined
}

/** The databases in which the table of a source is looked for, each once. */
export function databasesOf(settings: InspectSettings, source: DatabaseSource): readonly DatabaseTarget[] {
  const named = [
    ...Object.entries(settings.databases).map(([name, url]) =>
      parseDatabaseTarget('--database', `${name}=${url}`),
    ),
    ...ownTargetsOf(settings, source),
  ]
  const all = named.filter(({ url }, at) => named.findLastIndex((other) => other.url === url) === at)

  // A flag may name the database of an engine with another login.
  for (const target of settings.engineDatabases ?? [])
    if (!all.some(({ url }) => withoutCredentials(url) === withoutCredentials(target.url))) all.push(target)
  return all
}

/** The databases that the flag of a source names. Unlike a database of transactions, each must have the source's table. */
export function ownTargetsOf(
  { outboxes, workflows = [] }: InspectSettings,
  source: DatabaseSource,
): readonly DatabaseTarget[] {
  return source === 'outbox' ? outboxes : workflows
}

/** The URLs of a source, with `digest` as the login of those that have none. Throws `INSPECT_NOT_CONFIGURED`. */
export function urlsOf(
  { urls, digest }: InspectSettings,
  source: Exclude<Source, DatabaseSource>,
): readonly [string, ...string[]] {
  const login = digest && `${encodeURIComponent(digest).replace('%3A', ':')}@`
  const [first, ...others] = (urls[source] ?? []).map((url) =>
    login && !url.includes('@') ? url.replace(/^(?:zookeeper|fenbu):\/\//, `$&${login}`) : url,
  )
  if (first === undefined) throw notConfigured(source)
  return [first, ...others]
}

export function notConfigured(source: Source): Error {
  return inspectError('INSPECT_NOT_CONFIGURED', `this needs the flag ${flagOf(source)}`)
}

/** The time limit of a request to a registry. On etcd or Consul, a new client may first wait 5 s for each server of a silent minority. */
export function timeoutFor({ timeoutMs }: InspectSettings, url: string): number {
  const hosts = /:\/\/(?:[^/?#]*@)?([^/?#]*)/.exec(url)?.[1]?.split(',').length ?? 1
  return timeoutMs * (1 + Math.floor(hosts / 2))
}

export function tlsFor({ tls }: InspectSettings, url: string): { readonly tls?: Certificates } {
  return tls && /^(?:zookeeper|fenbu|etcd|consul|nacos|rediss|valkeys|amqps|https):/i.test(url) ? { tls } : {}
}

/** Describes any thrown value, with the causes that its message does not repeat. */
export function failureOf(error: unknown, source?: Source): Failure {
  const code = propertyOf(error, 'code')
  const message = isFenbuError(error) ? describeProblem(error) : describeError(error)
  const problem = accessProblemOf(error)
  const lead = problem === undefined ? '' : `${problem.what}; ${problem.todo}. `
  // Transactions, outboxes and workflows are also read from each `--database`, so it may be one of those that has failed.
  const mayBeDatabase =
    (source === 'log' || source === 'outbox' || source === 'workflows') && code !== 'INSPECT_NOT_CONFIGURED'
  return {
    code: typeof code === 'string' ? shortText(code) : 'UNKNOWN',
    message: shortText(lead + message),
    ...(source && { source, flag: flagOf(source) + (mayBeDatabase ? ' / --database' : '') }),
  }
}
