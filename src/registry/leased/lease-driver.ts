import { type BackgroundTask, boundedWait, isFenbuError } from '../../platform/base/index.ts'
import { ConnectionLog } from '../../platform/engines/shared.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { decodeInstance, decodeName, type Instance } from '../core/index.ts'
import type { ListReader, OwnRecord, ReaderEvents, RegistryDriver } from '../driver.ts'
import { registryError } from '../errors.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import type { RegistryStatus, WaitOptions } from '../registry.ts'
import { BACKOFF_MS_MAX, registryTask } from '../registry-task.ts'
import { ChangeReader, type DecodeRecord } from './change-reader.ts'
import type { LeaseStore } from './lease-store.ts'

/** Renewals in one lease time. After one that times out, the next still reaches another server in time. */
const RENEWALS_PER_LEASE = 3
/** Bounds of the timeout of a probe or a write, in ms. */
const TIMEOUT_MS_MIN = 1_000
const TIMEOUT_MS_MAX = 5_000

/**
 * Drives a `LeaseStore`. These engines have no sessions, so a periodic probe decides the state: a session lasts from a
 * successful probe until the probes have failed for a whole lease time.
 */
export class LeaseDriver implements RegistryDriver {
  readonly url: string
  readonly repairIntervalMs: number
  readonly pollMs: number | undefined
  state: RegistryStatus['state'] = 'down'
  problem: Error | undefined
  readonly #store: LeaseStore
  readonly #options: ResolvedRegistryOptions
  readonly #decodeRecord: DecodeRecord
  readonly #log: ConnectionLog
  readonly #timeoutMs: number
  readonly #prober: BackgroundTask
  readonly #listeners = new Set<() => void>()
  /** Callers of `ready`. */
  readonly #waiters = new Set<{ resolve(): void; reject(error: unknown): void }>()
  #sessions = 0n
  /** Counts the connected periods; a record is read back in each. */
  #connections = 0
  #answeredMs = Number.NEGATIVE_INFINITY

  constructor(
    store: LeaseStore,
    options: ResolvedRegistryOptions,
    decodeRecord: DecodeRecord = decodeInstance,
  ) {
    const renewMs = Math.ceil(options.sessionTimeoutMs / RENEWALS_PER_LEASE)
    this.url = store.url
    this.repairIntervalMs = Math.min(renewMs, options.verifyMs)
    this.pollMs = store.pollMs
    this.#store = store
    this.#options = options
    this.#decodeRecord = decodeRecord
    this.#log = new ConnectionLog('registry', store.url)
    this.#timeoutMs = Math.min(TIMEOUT_MS_MAX, Math.max(TIMEOUT_MS_MIN, renewMs))
    this.#prober = registryTask({
      run: (signal) => this.#probe(signal),
      failed: (error) => this.#failed(error as Error),
      backoffMsMax: Math.min(BACKOFF_MS_MAX, this.repairIntervalMs),
    })
    this.#prober.wake()
  }

  get session(): bigint | undefined {
    return this.state === 'down' ? undefined : this.#sessions
  }

  onState(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async ready(options: WaitOptions & { readonly timeoutMs: number }): Promise<void> {
    options.signal?.throwIfAborted()
    if (this.state === 'connected') return
    if (this.isRefusal(this.problem)) throw this.problem
    const timedOut = (): Error => this.problem ?? new Error(`no answer within ${options.timeoutMs} ms`)
    await boundedWait<void>(nodeTimers, { ...options, timedOut }, (resolve, reject) => {
      const waiter = { resolve, reject }
      this.#waiters.add(waiter)
      return () => this.#waiters.delete(waiter)
    })
  }

  async services(options: WaitOptions): Promise<readonly string[]> {
    await this.ready({ timeoutMs: TIMEOUT_MS_MAX, ...options })
    return (await this.#store.services(options)).flatMap((name) => decodeName(name) ?? [])
  }

  record(first: Instance): OwnRecord {
    const store = this.#store
    const name = `instance ${first.id} of ${first.service}`
    const timeoutMs = this.#timeoutMs
    let stored:
      | { readonly instance: Instance; readonly connection: number; readonly atMs: number }
      | undefined
    return {
      name,
      repair: async (wanted, signal) => {
        const [call, before] = [{ signal, timeoutMs }, stored]
        // Also without a session: the probe may depend on another shard of a Redis Cluster than the record.
        const isRenewed =
          before?.instance === wanted && (await store.renew(wanted, { ...call, isRenewal: true }))
        if (isRenewed && this.state === 'down') return this.#sessions
        // Without a session nothing is created, so that a registration that is withdrawn leaves no record.
        if (this.state === 'down') await this.ready(call)
        const [session, connection, atMs] = [this.#sessions, this.#connections, performance.now()]
        if (isRenewed && before.connection === connection && atMs < before.atMs + this.#options.verifyMs)
          return session
        if (!isRenewed || !(await store.isStored(wanted, call))) {
          stored = undefined
          await store.put(wanted, call)
          if (!(await store.isStored(wanted, call)))
            throw registryError('REGISTRY_UNREACHABLE', `${this.url} lost ${name} right after it was written`)
        }
        stored = { instance: wanted, connection, atMs }
        return session
      },
      write: (instance, signal) => store.put(instance, { signal, timeoutMs }),
      remove: (signal) => store.remove(first, { signal, timeoutMs }),
    }
  }

  reader(service: string, events: ReaderEvents): ListReader {
    const readChanges = this.#store.follow(service, events.changed, events.signal)
    return new ChangeReader(service, readChanges, this.#decodeRecord, events)
  }

  isRefusal(error: unknown): boolean {
    if (isFenbuError(error, 'REGISTRY_REFUSED') || isFenbuError(error, 'ENGINE_TABLE_MISSING')) return true
    return isFenbuError(error, 'ENGINE_REFUSED') && !this.#store.isTransient?.(error)
  }

  async close(): Promise<void> {
    await this.#prober.stop()
    this.state = 'down'
    const closed = registryError('REGISTRY_CLOSED', `the registry ${this.url} was closed`)
    for (const waiter of this.#waiters) waiter.reject(closed)
    await this.#store.close()
  }

  async #probe(signal: AbortSignal): Promise<number> {
    await this.#store.probe({ signal, timeoutMs: this.#timeoutMs })
    this.#answeredMs = performance.now()
    this.problem = undefined
    if (this.state === 'down') this.#sessions++
    if (this.state !== 'connected') this.#connections++
    this.#log.connected()
    this.#enter('connected')
    for (const waiter of this.#waiters) waiter.resolve()
    return this.repairIntervalMs
  }

  #failed(error: Error): void {
    this.problem = error
    this.#log.lost(error)
    const isExpired = performance.now() - this.#answeredMs > this.#options.sessionTimeoutMs
    this.#enter(isExpired ? 'down' : 'suspended')
    if (this.isRefusal(error)) for (const waiter of this.#waiters) waiter.reject(error)
  }

  #enter(state: RegistryStatus['state']): void {
    if (state === this.state) return
    this.state = state
    for (const listener of [...this.#listeners]) listener()
  }
}
