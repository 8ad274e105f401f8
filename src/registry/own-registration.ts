import {
  type BackgroundTask,
  backoffMs,
  boundedWait,
  checkOptions,
  runWithTimeout,
  sleep,
  TIMER_MS_MAX,
} from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'
import type { Instance, InstanceChange } from './core/index.ts'
import type { OwnRecord } from './driver.ts'
import { registryError } from './errors.ts'
import { timeoutOption } from './options.ts'
import type { OrphanedRecords } from './orphaned-records.ts'
import { changedInstance } from './own-instance.ts'
import type { RegistrationHandle, WaitOptions } from './registry.ts'
import type { RegistryContext } from './registry-context.ts'
import { BACKOFF_MS, BACKOFF_MS_MAX, registryTask } from './registry-task.ts'

/** Time for consumers to see the draining state, in multiples of the time between their reads. */
const DRAIN_READS = 2

/** A caller that waits until the change with this generation was read back. */
interface Confirmation {
  readonly generation: number
  resolve(): void
  reject(error: unknown): void
}

/**
 * A self-healing registration. It has its record checked and repaired on every connection, new session and change, and
 * periodically.
 */
export class OwnRegistration implements RegistrationHandle {
  instance: Instance
  readonly #context: RegistryContext
  readonly #record: OwnRecord
  readonly #task: BackgroundTask
  readonly #waiters = new Set<Confirmation>()
  #wanted: Instance
  /** Counts the changes of `#wanted`. */
  #generation = 1
  #verifiedSession: bigint | undefined
  /** Aborts on deregistration. */
  readonly #end = new AbortController()
  #leaving: Promise<void> | undefined
  readonly #orphans: OrphanedRecords
  readonly #left: () => void

  constructor(context: RegistryContext, instance: Instance, orphans: OrphanedRecords, left: () => void) {
    this.instance = instance
    this.#wanted = instance
    this.#context = context
    this.#record = context.driver.record(instance, () => this.wake(), this.#end.signal)
    this.#orphans = orphans
    this.#left = left
    this.#task = registryTask({
      run: (signal) => this.#repair(signal),
      failed: (error) => this.#failed(error),
      // A repair also renews the lease.
      backoffMsMax: Math.min(BACKOFF_MS_MAX, context.driver.repairIntervalMs),
    })
    this.#task.wake()
  }

  /** True if the record was read back in the current session. */
  get verified(): boolean {
    const { session } = this.#context.driver
    return session !== undefined && session === this.#verifiedSession
  }

  /** Triggers a check, after a change of the connection or the session. */
  wake(): void {
    this.#task.wake()
  }

  /** Resolves once the current desired state was read back. */
  confirmed(signal: AbortSignal | undefined, timeoutMs: number, timedOut: () => Error): Promise<void> {
    return boundedWait<void>(nodeTimers, { signal, timeoutMs, timedOut }, (resolve, reject) => {
      const waiter = { generation: this.#generation, resolve, reject }
      this.#waiters.add(waiter)
      return () => this.#waiters.delete(waiter)
    })
  }

  async update(change: InstanceChange, options: WaitOptions = {}): Promise<void> {
    checkOptions('update', options)
    if (this.#leaving) throw this.#deregistered()
    options.signal?.throwIfAborted()
    this.#wanted = changedInstance(this.#wanted, change)
    this.#generation++
    this.#task.wake()
    await this.#confirmedInTime(options)

    // The caller stops serving next. Consumers that poll would go on calling it, and might not know its replacement yet.
    if (change.state === 'draining' && this.#context.driver.pollMs !== undefined)
      await sleep(nodeTimers, this.#noticeMs, options.signal)
  }

  deregister(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  close(): Promise<void> {
    return this.deregister()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Time for consumers to see a change, in ms. */
  get #noticeMs(): number {
    const { driver, options } = this.#context
    return DRAIN_READS * Math.max(options.coalesceMs, driver.pollMs ?? 0)
  }

  async #confirmedInTime({ signal, timeoutMs }: WaitOptions): Promise<void> {
    const { options, url } = this.#context
    const limitMs = timeoutOption('update', timeoutMs, options.changeTimeoutMs)
    const timedOut = (): Error =>
      registryError(
        'REGISTRY_UNREACHABLE',
        `${url} did not confirm a change of ${this.#record.name} within ${limitMs} ms; it is made when the registry is back`,
        { cause: this.#context.problemOf(this) },
      )
    await this.confirmed(signal, limitMs, timedOut)
  }

  async #repair(signal: AbortSignal): Promise<number> {
    const generation = this.#generation
    const wanted = this.#wanted
    this.#verifiedSession = await this.#record.repair(wanted, signal)
    this.instance = wanted
    this.#context.recovered(this)
    for (const waiter of this.#waiters) if (waiter.generation <= generation) waiter.resolve()
    return this.#context.driver.repairIntervalMs
  }

  #failed(cause: unknown): void {
    this.#verifiedSession = undefined
    this.#context.report(this, cause)
    if (!this.#context.driver.isRefusal(cause)) return
    const error = registryError(
      'REGISTRY_REFUSED',
      `${this.#context.url} refuses the registration of ${this.#record.name}: ${(cause as Error).message}`,
      { cause },
    )
    this.#refuseWaiters(error)
  }

  async #leave(): Promise<void> {
    try {
      this.#refuseWaiters(this.#deregistered())
      this.#end.abort()
      await this.#task.stop(this.#deregistered())
      await this.#remove()
    } finally {
      this.#verifiedSession = undefined
      this.#context.recovered(this)
      this.#left()
    }
  }

  async #remove(): Promise<void> {
    const { driver, options, url } = this.#context
    // Without a session there is no record.
    if (driver.session === undefined) return
    const timeoutMs = Math.min(options.changeTimeoutMs + DRAIN_READS * (driver.pollMs ?? 0), TIMER_MS_MAX)
    const timedOut = (): Error => new Error(`no answer within ${timeoutMs} ms`)
    try {
      await runWithTimeout(nodeTimers, { timeoutMs, timedOut }, (signal) => this.#drainAndRemove(signal))
    } catch (error) {
      this.#orphans.add(this.#record)
      const isRefused = driver.isRefusal(error)
      const message = isRefused
        ? `${url} refuses the removal of ${this.#record.name}; it is removed when the registry permits that, or ends with the session`
        : `${url} did not confirm the removal of ${this.#record.name} within ${timeoutMs} ms; it is removed when the registry is back, or ends with the session`
      throw registryError('REGISTRY_UNREACHABLE', message, {
        cause: isRefused ? error : (this.#context.problemOf(this) ?? error),
      })
    }
  }

  async #drainAndRemove(signal: AbortSignal): Promise<void> {
    if (this.#verifiedSession !== undefined && this.#wanted.state === 'up')
      await this.#announceDraining(signal)
    for (let attempt = 0; ; attempt++) {
      try {
        return await this.#record.remove(signal)
      } catch (error) {
        if (signal.aborted || this.#context.driver.isRefusal(error)) throw error
        this.#context.report(this, error)
        await sleep(nodeTimers, backoffMs(BACKOFF_MS, BACKOFF_MS_MAX, attempt, Math.random()), signal)
      }
    }
  }

  /** Shows the instance as draining, so that consumers accept its removal at once and not after the grace period. */
  async #announceDraining(signal: AbortSignal): Promise<void> {
    try {
      await this.#record.write({ ...this.#wanted, state: 'draining' }, signal)
    } catch (error) {
      signal.throwIfAborted()
      // The removal that follows will hit the same problem and report it.
      this.#context.report(this, error)
      return
    }
    await sleep(nodeTimers, this.#noticeMs, signal)
  }

  #refuseWaiters(error: unknown): void {
    for (const waiter of this.#waiters) waiter.reject(error)
  }

  #deregistered(): Error {
    const { service, id } = this.#wanted
    return registryError('REGISTRY_DEREGISTERED', `instance ${id} of ${service} was deregistered`)
  }
}
