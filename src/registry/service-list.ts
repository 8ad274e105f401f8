import {
  abortingOnReturn,
  boundedWait,
  checkFunction,
  checkWaitOptions,
  onAbort,
} from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'
import { UserHook } from '../platform/telemetry/index.ts'
import type { Instance, InstanceList, ListSource } from './core/index.ts'
import { registryError } from './errors.ts'
import { timeoutOption } from './options.ts'
import type { WaitOptions, WatchHandle } from './registry.ts'

const LISTENER = new UserHook('a listener of watch.subscribe')

/**
 * The newest list of one service, and its watches. Lists are complete, so a slow iterator skips to the newest one and
 * nothing queues up.
 */
export class ServiceList {
  readonly #service: string
  readonly #watches = new Set<Watch>()
  #current: InstanceList | undefined
  #failed: unknown

  constructor(service: string) {
    this.#service = service
  }

  get current(): InstanceList | undefined {
    return this.#current
  }

  get watched(): boolean {
    return this.#watches.size > 0
  }

  publish(instances: readonly Instance[], source: ListSource): void {
    const revision = (this.#current?.revision ?? 0) + 1
    this.#current = { service: this.#service, revision, instances, source }
    this.#failed = undefined
    for (const watch of [...this.#watches]) watch.deliver(this.#current)
  }

  /** Reports that the registry refuses the listing, which rejects the callers that wait for a first list. */
  fail(error: unknown): void {
    this.#failed = error
    if (this.#current === undefined) for (const watch of [...this.#watches]) watch.refuse(error)
  }

  watch(lastClosed: () => void): WatchHandle {
    const watch = new Watch(this, () => {
      this.#watches.delete(watch)
      if (this.#watches.size === 0) lastClosed()
    })
    this.#watches.add(watch)
    if (this.#current === undefined && this.#failed !== undefined) watch.refuse(this.#failed)
    return watch
  }

  close(): void {
    for (const watch of [...this.#watches]) watch.close()
  }
}

class Watch implements WatchHandle {
  readonly #list: ServiceList
  readonly #onClose: () => void
  readonly #listeners = new Set<(list: InstanceList) => void>()
  /** Waiting for the first list. */
  readonly #waiters = new Set<{ resolve(list: InstanceList): void; reject(error: unknown): void }>()
  /** Shared by all callers without a signal and a timeout, because an outage can leave very many calls waiting. */
  #shared: Promise<InstanceList> | undefined
  /** Iterators that have seen the newest list and wait for the next, or the end. */
  #wakeups: (() => void)[] = []
  #refused: unknown
  #closed = false

  constructor(list: ServiceList, onClose: () => void) {
    this.#list = list
    this.#onClose = onClose
  }

  get current(): InstanceList | undefined {
    return this.#list.current
  }

  ready(options?: WaitOptions): Promise<InstanceList> {
    if (options !== undefined) return this.#readyWithin(options)
    if (this.#closed || this.current !== undefined || this.#refused !== undefined) return this.#wait()
    this.#shared ??= this.#wait()
    return this.#shared
  }

  async #readyWithin(options: WaitOptions): Promise<InstanceList> {
    checkWaitOptions('ready', options)
    const { signal, timeoutMs } = options
    if (signal === undefined && timeoutMs === undefined) return await this.ready()
    return await this.#wait(signal, timeoutOption('ready', timeoutMs, Number.POSITIVE_INFINITY))
  }

  subscribe(listener: (list: InstanceList) => void): () => void {
    checkFunction('subscribe', 'listener', listener)
    if (!this.#closed) this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  [Symbol.asyncIterator](): AsyncGenerator<InstanceList, void, undefined> {
    return abortingOnReturn((left) => this.#lists(left))
  }

  async *#lists(left: AbortSignal): AsyncGenerator<InstanceList, void, undefined> {
    let seen = 0
    onAbort(left, () => this.#wake())
    while (!this.#closed && !left.aborted) {
      const list = this.current
      if (list !== undefined && list.revision !== seen) {
        seen = list.revision
        yield list
      } else await new Promise<void>((resolve) => this.#wakeups.push(resolve))
    }
  }

  deliver(list: InstanceList): void {
    this.#refused = undefined
    this.#shared = undefined
    for (const waiter of this.#waiters) waiter.resolve(list)
    for (const listener of [...this.#listeners]) LISTENER.notify(listener, list)
    this.#wake()
  }

  refuse(error: unknown): void {
    this.#refused = error
    for (const waiter of this.#waiters) waiter.reject(error)
  }

  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#listeners.clear()
    for (const waiter of this.#waiters)
      waiter.reject(registryError('REGISTRY_CLOSED', 'the watch was closed before the registry answered'))
    this.#wake()
    this.#onClose()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  #wait(signal?: AbortSignal, timeoutMs: number = Number.POSITIVE_INFINITY): Promise<InstanceList> {
    const timedOut = (): Error =>
      registryError('REGISTRY_UNREACHABLE', `there was no list within ${timeoutMs} ms`, {
        outcome: 'not-executed',
      })
    return boundedWait<InstanceList>(nodeTimers, { signal, timeoutMs, timedOut }, (resolve, reject) => {
      const waiter = { resolve, reject }
      if (this.#closed) reject(registryError('REGISTRY_CLOSED', 'this watch was closed'))
      else if (this.current !== undefined) resolve(this.current)
      else if (this.#refused !== undefined) reject(this.#refused)
      else this.#waiters.add(waiter)
      return () => this.#waiters.delete(waiter)
    })
  }

  #wake(): void {
    const wakeups = this.#wakeups
    this.#wakeups = []
    for (const wake of wakeups) wake()
  }
}
