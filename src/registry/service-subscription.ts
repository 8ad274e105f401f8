import type { BackgroundTask } from '../platform/base/index.ts'
import { reasonOf } from '../platform/host/index.ts'
import { log, logOrWarn } from '../platform/telemetry/index.ts'
import { type Instance, ListGuard, type ListGuardOutput, type ListSource } from './core/index.ts'
import type { ListReader } from './driver.ts'
import { registryError } from './errors.ts'
import type { RegistryContext } from './registry-context.ts'
import { registryTask } from './registry-task.ts'
import { ServiceList } from './service-list.ts'

/**
 * Maintains the instance list of one service. Each notification triggers a read, whose result passes the empty-list
 * protection. Bursts of notifications are coalesced (`coalesceMs`), and the list is also read every `verifyMs`.
 */
export class ServiceSubscription {
  readonly list: ServiceList
  readonly #service: string
  readonly #context: RegistryContext
  readonly #reader: ListReader
  readonly #task: BackgroundTask
  readonly #guard: ListGuard
  readonly #guardOutput: ListGuardOutput
  readonly #published: (instances: readonly Instance[], source: ListSource) => void
  /** Ends the reader's watches on close. */
  readonly #end = new AbortController()
  #readAgainAtMs: number | undefined
  #isRefusalLogged = false

  constructor(
    context: RegistryContext,
    service: string,
    published: (instances: readonly Instance[], source: ListSource) => void,
  ) {
    this.list = new ServiceList(service)
    this.#service = service
    this.#context = context
    this.#reader = context.driver.reader(service, {
      changed: () => this.#task.wake(),
      ignored: (name, record) => context.reportIgnored(service, name, record),
      signal: this.#end.signal,
    })
    this.#published = published
    this.#guard = new ListGuard(context.options)
    this.#guardOutput = {
      publish: (instances, source) => this.#publish(instances, source),
      readAgainAt: (ms) => {
        this.#readAgainAtMs = ms
      },
    }
    this.#task = registryTask({
      run: (signal) => this.#read(signal),
      failed: (error) => this.#failed(error),
      gapMs: context.options.coalesceMs,
    })
    if (context.driver.state === 'connected') this.connected()
    this.#task.wake()
  }

  /** Falls back to a cached list, because the registry has not answered. */
  useCached(instances: readonly Instance[]): void {
    this.#guard.step({ type: 'cached', instances }, this.#guardOutput)
  }

  connected(): void {
    this.#guard.step({ type: 'connected', nowMs: performance.now() }, this.#guardOutput)
    // Changes made meanwhile fire the watches; after a new session everything is read again.
    this.#task.wake()
  }

  disturbed(): void {
    this.#guard.step({ type: 'disturbed', nowMs: performance.now() }, this.#guardOutput)
    this.#readAgainAtMs = undefined
    this.#reader.disturbed()
  }

  async close(): Promise<void> {
    this.list.close()
    this.#end.abort()
    await this.#task.stop()
    this.#context.recovered(this)
  }

  async #read(signal: AbortSignal): Promise<number> {
    const begunMs = performance.now()
    const instances = await this.#reader.read(this.#decides(begunMs), signal)
    this.#context.recovered(this)
    if (this.#isRefusalLogged) log('task.recovered', { task: this.#taskName })
    this.#isRefusalLogged = false

    if (this.#decides(begunMs)) this.#readAgainAtMs = undefined
    this.#guard.step({ type: 'listed', begunMs, nowMs: performance.now(), instances }, this.#guardOutput)
    return this.#nextReadDelayMs()
  }

  /** True if a read that begins at this time confirms a suspicious list. */
  #decides(begunMs: number): boolean {
    return this.#readAgainAtMs !== undefined && begunMs >= this.#readAgainAtMs
  }

  /** The time until the next verification, or until the confirming read if that is earlier. */
  #nextReadDelayMs(): number {
    const { verifyMs } = this.#context.options
    if (this.#readAgainAtMs === undefined) return verifyMs
    return Math.min(verifyMs, Math.max(0, this.#readAgainAtMs - performance.now()))
  }

  #publish(instances: readonly Instance[], source: ListSource): void {
    this.list.publish(instances, source)
    this.#published(instances, source)
  }

  #failed(cause: unknown): void {
    this.#context.report(this, cause)
    // A part of the registry, such as a shard, can fail while the connection lasts.
    this.disturbed()
    if (!this.#context.driver.isRefusal(cause)) return

    const problem = `${this.#context.url} refuses to list ${this.#service}: ${reasonOf(cause)}`
    const error = registryError('REGISTRY_REFUSED', problem, { cause })
    this.list.fail(error)

    // Iterators and listeners get no error. The connection itself reports a refused login.
    if (this.#isRefusalLogged || this.#context.refusal !== undefined) return
    this.#isRefusalLogged = true
    logOrWarn('task.failed', { task: this.#taskName, error }, { problem, type: 'FenbuRegistry' })
  }

  get #taskName(): string {
    return `watch of ${this.#service} in ${this.#context.url}`
  }
}
