import { createHash } from 'node:crypto'
import { BackgroundTask, invalidOption, isFenbuError } from '../../../platform/base/index.ts'
import { accessProblemOf, type EngineCallOptions, isMysql } from '../../../platform/engines/index.ts'
import { nodeTaskWorld } from '../../../platform/host/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'
import { classifySqlError, type SqlErrorKind } from '../../../sql/connection/index.ts'
import { encodeInstance, encodeName, type Instance } from '../../core/index.ts'
import type { ResolvedRegistryOptions } from '../../options.ts'
import type { LeaseStore, ReadChanges } from '../lease-store.ts'
import { type Follower, ListPoller, POLL_MS } from './list-poller.ts'
import {
  type Content,
  type InstanceKey,
  type RegistryRows,
  type ServiceRecords,
  SWEEP_ROWS,
} from './registry-rows.ts'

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

/** Opens the store of a PostgreSQL, MySQL or MariaDB database, without connecting. */
export async function openSqlStore(url: string, options: ResolvedRegistryOptions): Promise<LeaseStore> {
  if (options.tls !== undefined) {
    const engine = isMysql(url) ? 'MySQL' : 'PostgreSQL'
    throw invalidOption('registry', 'tls', options.tls, `none for ${engine}, which enables TLS in its URL`)
  }
  const open = isMysql(url)
    ? (await import('../mysql/mysql-rows.ts')).openMysqlRows
    : (await import('../postgres/postgres-rows.ts')).openPostgresRows
  return new SqlStore(await open(url, options))
}

/** Records as rows of `fenbu_registry`. Readers poll them, and providers sweep the expired ones. */
class SqlStore implements LeaseStore {
  readonly url: string
  readonly pollMs = POLL_MS
  readonly #rows: RegistryRows
  readonly #poller: ListPoller
  readonly #sweeper: BackgroundTask
  #hasRegistered = false

  constructor(rows: RegistryRows) {
    this.url = rows.url
    this.#rows = rows
    this.#poller = new ListPoller((services, signal) => rows.fingerprints(services, { signal }))
    this.#sweeper = new BackgroundTask(nodeTaskWorld, {
      run: async (signal) => ((await rows.sweep({ signal })) === SWEEP_ROWS ? 0 : SWEEP_INTERVAL_MS),
      timeoutMs: SWEEP_TIMEOUT_MS,
      backoffMs: SWEEP_INTERVAL_MS,
      backoffMsMax: SWEEP_INTERVAL_MS,
      reporter: new TaskLog(`sweep of expired instances in ${this.url}`),
    })
  }

  async probe(call: EngineCallOptions): Promise<void> {
    await this.#rows.probe(call)
    this.#poller.resume()
  }

  async put(instance: Instance, call: EngineCallOptions): Promise<void> {
    await this.#rows.put(keyOf(instance), contentOf(instance), call)
    this.#poller.changed(encodeName(instance.service))

    // The first sweep is early, because a process that crashes repeatedly may never reach the interval.
    if (!this.#hasRegistered) this.#sweeper.schedule(POLL_MS)
    this.#hasRegistered = true
  }

  renew(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    return this.#rows.renew(keyOf(instance), contentOf(instance).digest, call)
  }

  isStored(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    return this.#rows.isStored(keyOf(instance), contentOf(instance), call)
  }

  async remove(instance: Instance, call: EngineCallOptions): Promise<void> {
    await this.#rows.remove(keyOf(instance), call)
    this.#poller.changed(encodeName(instance.service))
  }

  services(call: EngineCallOptions): Promise<readonly string[]> {
    return this.#rows.services(call)
  }

  /** A read transfers all records of the service if any has changed, and otherwise none. */
  follow(service: string, hint: () => void, signal: AbortSignal): ReadChanges {
    const follower: Follower = { service: encodeName(service), fingerprint: undefined, hint }
    let count = 0
    let timeoutMs = READ_TIMEOUT_MS_MIN
    this.#poller.add(follower, signal)

    return async (wantsAll, call) => {
      const known = wantsAll ? undefined : follower.fingerprint
      let read: ServiceRecords
      try {
        read = await this.#rows.read(follower.service, known, { ...call, timeoutMs })
      } catch (error) {
        const wasSent = isFenbuError(error) && error.outcome === 'unknown'
        if (wasSent) timeoutMs = Math.min(2 * timeoutMs, READ_TIMEOUT_MS_MAX)
        follower.fingerprint = undefined
        throw error
      }

      follower.fingerprint = read.fingerprint
      const complete = follower.fingerprint !== known
      const records = new Map<string, Uint8Array>()
      for (const [id, record] of read.records) records.set(id, Buffer.from(record, 'base64'))
      if (complete) {
        count = records.size
        timeoutMs = READ_TIMEOUT_MS_MIN
      }
      return { complete, records, count }
    }
  }

  isTransient({ cause }: Error): boolean {
    // A refused login also counts as a lost connection.
    return (
      accessProblemOf(cause) === undefined && TRANSIENT.includes(classifySqlError(this.#rows.dialect, cause))
    )
  }

  async close(): Promise<void> {
    await Promise.all([this.#poller.close(), this.#sweeper.stop()])
    await this.#rows.close()
  }
}

function keyOf({ service, id }: Instance): InstanceKey {
  return [encodeName(service), encodeName(id)]
}

function contentOf(instance: Instance): Content {
  const bytes = Buffer.from(encodeInstance(instance))
  const digest = createHash('sha256').update(bytes).digest().readBigInt64BE()
  return { digest: String(digest), record: bytes.toString('base64') }
}
