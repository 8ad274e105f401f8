import { createHash } from 'node:crypto'
import { abortable, BackgroundTask, invalidOption, isFenbuError } from '../../../platform/base/index.ts'
import {
  accessProblemOf,
  classifySqlError,
  type EngineCallOptions,
  engineError,
  nodeTaskWorld,
  type SqlErrorKind,
  tlsFaultOf,
} from '../../../platform/engines/index.ts'
import { openPostgres, type PostgresEngine } from '../../../platform/engines/postgres/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'
import { encodeInstance, encodeName, type Instance } from '../../core/index.ts'
import type { ResolvedRegistryOptions } from '../../options.ts'
import type { LeaseStore, ReadChanges } from '../lease-store.ts'
import { type Follower, ListPoller, POLL_MS } from './list-poller.ts'
import { type RegistryStatements, registryStatements, SWEEP_ROWS } from './statements.ts'
import { namedSchemaOf, registryTableOf } from './table.ts'

/** Refusals that pass by themselves. A table that has vanished is looked up or created again. */
const TRANSIENT: readonly SqlErrorKind[] = [
  'read-only',
  'missing-table',
  'connection-lost',
  'cancelled',
  'lock-timeout',
  'serialization',
  'deadlock',
]

/** Bounds of the time limit for reading a list, in ms. It doubles after each read that gets no answer. */
const READ_TIMEOUT_MS_MIN = 5_000
const READ_TIMEOUT_MS_MAX = 60_000

/** Time between two sweeps of a provider, in ms. Readers skip expired rows, so a sweep only frees their space. */
const SWEEP_INTERVAL_MS = 60_000
const SWEEP_TIMEOUT_MS = 30_000

interface ListRow {
  readonly fingerprint: string
  readonly id: string | null
  readonly record: string | null
}

export async function openPostgresStore(url: string, options: ResolvedRegistryOptions): Promise<LeaseStore> {
  if (options.tls !== undefined)
    throw invalidOption('registry', 'tls', options.tls, 'none for PostgreSQL, which enables TLS in its URL')
  const schema = namedSchemaOf(url)
  return new PostgresStore(await openPostgres(url), await openPostgres(url), schema, options)
}

/**
 * Records as rows of `fenbu_registry`, each with the end of its lease. Own records have a connection of their own, so that a
 * renewal does not wait behind a large list. It opens with the first registration.
 */
class PostgresStore implements LeaseStore {
  readonly url: string
  readonly pollMs = POLL_MS
  readonly #reads: PostgresEngine
  readonly #writes: PostgresEngine
  readonly #schema: string | undefined
  readonly #options: ResolvedRegistryOptions
  readonly #poller: ListPoller
  readonly #sweeper: BackgroundTask
  /** Undefined until the table is looked up, and again after a failure that it may not have survived. */
  #statements: Promise<RegistryStatements> | undefined
  #hasRegistered = false

  constructor(
    reads: PostgresEngine,
    writes: PostgresEngine,
    schema: string | undefined,
    options: ResolvedRegistryOptions,
  ) {
    // The URL also selects the cache file, which deployments in different schemas must not share.
    const separator = reads.url.includes('?') ? '&' : '?'
    this.url = schema === undefined ? reads.url : `${reads.url}${separator}fenbu_schema=${schema}`
    this.#reads = reads
    this.#writes = writes
    this.#schema = schema
    this.#options = options
    this.#poller = new ListPoller((services, signal) => this.#fingerprints(services, signal))
    this.#sweeper = new BackgroundTask(nodeTaskWorld, {
      run: (signal) => this.#sweep(signal),
      timeoutMs: SWEEP_TIMEOUT_MS,
      backoffMs: SWEEP_INTERVAL_MS,
      backoffMsMax: SWEEP_INTERVAL_MS,
      reporter: new TaskLog(`sweep of expired instances in ${this.url}`),
    })
  }

  async probe(call: EngineCallOptions): Promise<void> {
    // It decides the state of the connection, so it runs ahead of queued reads.
    await this.#query(this.#reads, 'probe', [], { ...call, isRenewal: true })
    this.#poller.resume()
  }

  async put(instance: Instance, call: EngineCallOptions): Promise<void> {
    const { digest, record } = contentOf(instance)
    const values = [...this.#keyOf(instance), digest, this.#options.sessionTimeoutMs, record]
    await this.#query(this.#writes, 'put', values, call)
    this.#poller.changed(encodeName(instance.service))

    // The first sweep is early, because a process that crashes repeatedly may never reach the interval.
    if (!this.#hasRegistered) this.#sweeper.schedule(POLL_MS)
    this.#hasRegistered = true
  }

  async renew(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const values = [...this.#keyOf(instance), contentOf(instance).digest, this.#options.sessionTimeoutMs]
    return (await this.#query(this.#writes, 'renew', values, call)).length > 0
  }

  async isStored(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const { digest, record } = contentOf(instance)
    const values = [...this.#keyOf(instance), digest, record]
    return (await this.#query(this.#writes, 'isStored', values, call)).length > 0
  }

  async remove(instance: Instance, call: EngineCallOptions): Promise<void> {
    await this.#query(this.#writes, 'remove', this.#keyOf(instance), call)
    this.#poller.changed(encodeName(instance.service))
  }

  async services(call: EngineCallOptions): Promise<readonly string[]> {
    const rows = await this.#query<{ service: string }>(this.#reads, 'services', [this.#options.root], call)
    return rows.map(({ service }) => service)
  }

  /** A read transfers all records of the service if any has changed, and otherwise none. */
  follow(service: string, hint: () => void, signal: AbortSignal): ReadChanges {
    const follower: Follower = { service: encodeName(service), fingerprint: undefined, hint }
    let count = 0
    let timeoutMs = READ_TIMEOUT_MS_MIN
    this.#poller.add(follower, signal)

    return async (wantsAll, call) => {
      const known = wantsAll ? undefined : follower.fingerprint
      const values = [this.#options.root, follower.service, known ?? '']
      let rows: readonly ListRow[]
      try {
        rows = await this.#query<ListRow>(this.#reads, 'read', values, { ...call, timeoutMs })
      } catch (error) {
        const wasSent = isFenbuError(error) && error.outcome === 'unknown'
        if (wasSent) timeoutMs = Math.min(2 * timeoutMs, READ_TIMEOUT_MS_MAX)
        follower.fingerprint = undefined
        throw error
      }

      follower.fingerprint = rows[0]?.fingerprint
      const complete = follower.fingerprint !== known
      const records = new Map<string, Uint8Array>()
      for (const { id, record } of rows)
        if (id !== null && record !== null) records.set(id, Buffer.from(record, 'base64'))
      if (complete) {
        count = records.size
        timeoutMs = READ_TIMEOUT_MS_MIN
      }
      return { complete, records, count }
    }
  }

  isTransient({ cause }: Error): boolean {
    // A refused login also counts as a lost connection.
    return accessProblemOf(cause) === undefined && TRANSIENT.includes(classifySqlError('postgres', cause))
  }

  async close(): Promise<void> {
    await Promise.all([this.#poller.close(), this.#sweeper.stop()])
    await Promise.all([this.#reads.close(), this.#writes.close()])
  }

  async #fingerprints(services: readonly string[], signal: AbortSignal): Promise<Map<string, string>> {
    type Row = { readonly service: string; readonly fingerprint: string }
    const rows = await this.#query<Row>(this.#reads, 'poll', [this.#options.root, services], { signal })
    return new Map(rows.map(({ service, fingerprint }) => [service, fingerprint]))
  }

  /** Runs on the connection for reads, so that no renewal waits for it. */
  async #sweep(signal: AbortSignal): Promise<number> {
    const deleted = await this.#query(this.#reads, 'sweep', [], { signal })
    return deleted.length === SWEEP_ROWS ? 0 : SWEEP_INTERVAL_MS
  }

  async #query<Row>(
    engine: PostgresEngine,
    name: keyof RegistryStatements,
    values: readonly unknown[],
    call: EngineCallOptions,
  ): Promise<readonly Row[]> {
    try {
      const statements = await abortable(this.#lookUpTable(), call.signal)
      return await engine.query<Row>(statements[name], values, call)
    } catch (error) {
      if (classifySqlError('postgres', Object(error).cause) === 'missing-table') this.#statements = undefined
      throw asRefusedLogin(error)
    }
  }

  #lookUpTable(): Promise<RegistryStatements> {
    this.#statements ??= registryTableOf(this.#reads, this.#schema, this.#options.createTables).then(
      registryStatements,
      (error: unknown) => {
        this.#statements = undefined
        throw error
      },
    )
    return this.#statements
  }

  #keyOf({ service, id }: Instance): readonly string[] {
    return [this.#options.root, encodeName(service), encodeName(id)]
  }
}

/** The values of the columns `digest` and `record`, as texts. */
function contentOf(instance: Instance): { readonly digest: string; readonly record: string } {
  const bytes = Buffer.from(encodeInstance(instance))
  const digest = createHash('sha256').update(bytes).digest().readBigInt64BE()
  return { digest: String(digest), record: bytes.toString('base64') }
}

/** The client reports every failure to connect as unreachable, but no retry cures wrong credentials. */
function asRefusedLogin(error: unknown): unknown {
  if (!isFenbuError(error, 'ENGINE_UNREACHABLE') || tlsFaultOf(error)) return error
  return accessProblemOf(error) ? engineError('ENGINE_REFUSED', error.message, { cause: error.cause }) : error
}
