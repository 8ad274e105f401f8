import { existsSync } from 'node:fs'
import { openCoordinationEngine } from '../../../coordination/shared.ts'
import {
  describeError,
  isFenbuError,
  normalizeUrl,
  withoutCredentials,
} from '../../../platform/base/index.ts'
import {
  accessProblemOf,
  ENGINE_ERRORS,
  type EngineCallOptions,
  type EngineErrorCode,
  engineError,
  engineUrl,
  type Finding,
} from '../../../platform/engines/index.ts'
import {
  CATALOG_HIDDEN,
  consulFindings,
  consulVersion,
  etcdRightsFindings,
  openConsul,
  openEtcd,
  openRedis,
  REDIS_INFO_DENIED,
  type RunQuery,
  readEvictionPolicy,
  redisFindings,
  redisRightsFindings,
} from '../../../platform/engines/internal.ts'
import { causesOf, type TlsOptions } from '../../../platform/host/index.ts'
import { mysqlRows, postgresFindings } from '../../../sql/connection/index.ts'
import {
  mysqlQuery,
  openMysqlPool,
  openPostgres,
  postgresRightsFindings,
  sqliteFindings,
  sqliteOf,
} from '../../../sql/connection/internal.ts'
import { findAccessProblem } from './access-probe.ts'
import { allMysqlFindings } from './mysql-findings.ts'

/** The version of an engine and the problems of its configuration, as `fenbu doctor` shows them. */
export interface Diagnosis {
  /** Without credentials. */
  readonly url: string
  /** Undefined if it did not answer. */
  readonly version: string | undefined
  readonly findings: readonly Finding[]
  /** Present if a certificate, the TLS settings or the credentials keep the client out. */
  readonly accessProblem?: string
}

export interface DiagnosisOptions extends EngineCallOptions {
  /** For engines whose URL cannot enable TLS. */
  readonly tls?: TlsOptions
}

type Report = Omit<Diagnosis, 'url'>
type Examiner = (url: string, options: DiagnosisOptions) => Promise<Report>

const EXAMINERS: Readonly<Record<string, Examiner>> = {
  fenbu: examineCoordination,
  zookeeper: examineCoordination,
  amqp: examineBroker,
  amqps: (url, options) => examineBroker(url, options, options.tls),
  etcd: examineEtcd,
  consul: examineConsul,
  nacos: examineNacos,
  redis: examineRedis,
  rediss: (url, options) => examineRedis(url, options, options.tls),
  valkey: examineRedis,
  valkeys: (url, options) => examineRedis(url, options, options.tls),
  postgres: examinePostgres,
  postgresql: examinePostgres,
  mysql: examineMysql,
  mariadb: examineMysql,
}
const INFO_UNAVAILABLE = /NOPERM.*'info'/
const SCHEME = /^([a-z]+):\/\//i

/** True if `examine` supports the URL's scheme. */
export function isExaminable(text: string): boolean {
  return examinerOf(normalizeUrl(text)) !== undefined
}

function examinerOf(text: string): Examiner | undefined {
  if (text.startsWith('sqlite:')) return examineSqlite
  const scheme = SCHEME.exec(text)?.[1]?.toLowerCase() ?? ''
  return Object.hasOwn(EXAMINERS, scheme) ? EXAMINERS[scheme] : undefined
}

/**
 * Queries an engine's version and configuration. An unreachable engine is reported as a finding; the only error is
 * `ENGINE_SCHEME_UNKNOWN`.
 */
export async function examine(given: string, options: DiagnosisOptions = {}): Promise<Diagnosis> {
  const url = normalizeUrl(given)
  const shown = withoutCredentials(url)
  const examiner = examinerOf(url)
  if (examiner === undefined)
    throw engineError(
      'ENGINE_SCHEME_UNKNOWN',
      `${shown} is no URL of an engine that can be asked: those begin with ${Object.keys(EXAMINERS).join('://, ')}://, sqlite:`,
    )
  try {
    return { url: shown, ...(await examiner(engineUrl(url), options)) }
  } catch (error) {
    const tls = url.startsWith('amqp:') ? undefined : options.tls
    const problem = await findAccessProblem(error, { url, tls })
    if (problem !== undefined) {
      const findings = [unfit(`${problem.what}: ${describeError(rootOf(error))}`, problem.todo)]
      return { url: shown, version: undefined, findings, accessProblem: `${problem.what}; ${problem.todo}` }
    }

    const code = isFenbuError(error) ? (error.code as EngineErrorCode) : 'ENGINE_UNREACHABLE'
    const { remedy } = ENGINE_ERRORS[code] ?? ENGINE_ERRORS.ENGINE_UNREACHABLE
    return { url: shown, version: undefined, findings: [unfit(describeError(error), remedy)] }
  }
}

/** The innermost of fenbu's errors, which quotes the server or the socket. Those around it may speak of a timeout. */
function rootOf(error: unknown): unknown {
  return causesOf(error).findLast((cause) => isFenbuError(cause)) ?? error
}

function unfit(what: string, todo: string): Finding {
  return { severity: 'unfit', what, todo }
}

async function examineCoordination(url: string, { tls, ...options }: DiagnosisOptions): Promise<Report> {
  const engine = await openCoordinationEngine(url, tls && { tls })
  try {
    const version = await engine.version(options)
    const { aclFindings, fullDisks } = await import('./coordination-findings.ts')
    const full = await fullDisks(url, tls, options)
    // A server with a full disk may refuse sessions, which would be reported as a missing quorum.
    if (full.length > 0) return { version, findings: full }
    // A single server can report its version, but a session needs a quorum.
    try {
      await engine.ready(options)
    } catch (error) {
      if (accessProblemOf(error)) throw error
      const finding = unfit(`it opens no session: ${describeError(error)}`, 'start a majority of its servers')
      return { version, findings: [finding] }
    }
    await checkLogin(engine.client.exists('/', options))
    return { version, findings: await aclFindings(engine.client, options) }
  } finally {
    await engine.close()
  }
}

/** Coordination servers ask for a password only at the first read. A user need not be permitted to make it. */
async function checkLogin(read: Promise<unknown>): Promise<void> {
  await read.catch((error: unknown) => {
    if (accessProblemOf(error)) throw error
  })
}

async function examineBroker(url: string, options: DiagnosisOptions, tls?: TlsOptions): Promise<Report> {
  const { openMqEngine } = await import('../../../mq/engine/index.ts')
  const engine = openMqEngine(url, tls && { tls })
  try {
    const version = await engine.version(options)
    const { state, problem = '' } = await engine.health(options)
    const findings = state === 'up' ? [] : [unfit(`it takes no messages: ${problem}`, 'free memory or disk')]
    return { version, findings }
  } finally {
    await engine.close()
  }
}

async function examineEtcd(url: string, { tls, ...options }: DiagnosisOptions): Promise<Report> {
  const engine = openEtcd(url, tls)
  try {
    const status = await engine.status(options)
    const findings = (status.errors ?? []).map((what) =>
      unfit(what, 'see etcdctl alarm list; after NOSPACE compact, defragment, and etcdctl alarm disarm'),
    )
    const version = `etcd ${status.version}`
    return { version, findings: findings.length > 0 ? findings : await etcdRightsFindings(engine, options) }
  } finally {
    await engine.close()
  }
}

async function examineConsul(url: string, { tls, ...options }: DiagnosisOptions): Promise<Report> {
  const engine = openConsul(url, tls)
  try {
    const findings = await consulFindings(engine, options)
    const version = (await consulVersion(engine, options)) ?? 'Consul'
    const hidden = findings.find(({ what }) => what === CATALOG_HIDDEN.what)
    return { version, findings, ...(hidden && { accessProblem: `${hidden.what}; ${hidden.todo}` }) }
  } finally {
    await engine.close()
  }
}

async function examineNacos(url: string, { tls, ...options }: DiagnosisOptions): Promise<Report> {
  const { NacosEngine, nacosFindings } = await import('../../../platform/engines/nacos/index.ts')
  const engine = new NacosEngine(url, tls)
  try {
    const findings = await nacosFindings(await engine.session(options), options)
    return { version: await engine.version(options), findings }
  } finally {
    await engine.close()
  }
}

async function examineRedis(url: string, options: DiagnosisOptions, tls?: TlsOptions): Promise<Report> {
  const engine = await openRedis(url, tls)
  try {
    const info = await engine.info(options).catch((error: unknown) => {
      if (!isFenbuError(error, 'ENGINE_REFUSED') || !INFO_UNAVAILABLE.test(error.message)) throw error
    })
    const rights = await redisRightsFindings(engine, options)
    if (info === undefined)
      return { version: 'Redis of unknown version', findings: [REDIS_INFO_DENIED, ...rights] }
    const policy = engine.isCluster ? await readEvictionPolicy(engine, 'fenbu:doctor', options) : undefined
    return { version: await engine.version(options), findings: [...redisFindings(info, policy), ...rights] }
  } finally {
    await engine.close()
  }
}

async function examinePostgres(url: string, options: DiagnosisOptions): Promise<Report> {
  const engine = await openPostgres(url)
  try {
    const version = await engine.version(options)
    const ask: RunQuery = (text) => engine.query(text)
    return { version, findings: [...(await postgresFindings(ask)), ...(await postgresRightsFindings(ask))] }
  } finally {
    await engine.close()
  }
}

async function examineMysql(url: string, { timeoutMs = 5_000 }: DiagnosisOptions): Promise<Report> {
  const pool = await openMysqlPool(url)
  try {
    const ask = async <Row>(text: string): Promise<readonly Row[]> =>
      mysqlRows<Row>((await pool.query(mysqlQuery(text, timeoutMs)))[0])
    const [{ version }] = (await ask<{ version: string }>('select version() as version')) as [
      { version: string },
    ]
    return { version, findings: await allMysqlFindings(ask) }
  } finally {
    await pool.end()
  }
}

async function examineSqlite(url: string): Promise<Report> {
  const { path, connect } = await sqliteOf(url)
  // Opening would create the file.
  if (!existsSync(path))
    return { version: undefined, findings: [unfit(`there is no file ${path}`, 'check the path')] }
  const connection = connect()
  try {
    const [row] = connection.query<{ version: string }>('select sqlite_version() as version').rows
    return { version: `SQLite ${row!.version}`, findings: sqliteFindings(connection) }
  } finally {
    connection.close()
  }
}
