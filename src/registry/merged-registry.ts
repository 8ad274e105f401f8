import { awaitUndo } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'
import { allDone } from './all-done.ts'
import {
  departedIds,
  type IgnoredReason,
  type Instance,
  type InstanceDescription,
  type InstanceList,
  mergeLists,
  sameList,
} from './core/index.ts'
import { CACHE_TIMEOUT_MS } from './options.ts'
import { newInstance } from './own-instance.ts'
import type {
  OpenedRegistry,
  RegistrationHandle,
  RegistryStatus,
  WaitOptions,
  WatchHandle,
} from './registry.ts'
import { ServiceList } from './service-list.ts'
import { noneIgnored } from './status.ts'

/** A registry that can be one of several. */
export interface RegistryPart extends OpenedRegistry {
  /** Like `register`, for an instance that has its id already. */
  registerInstance(instance: Instance, options: WaitOptions): Promise<RegistrationHandle>
}

/**
 * Several registries as one, for a migration. An instance registers in all of them under one id, and fails to register
 * unless all confirm it: some consumers may read only one. Each part heals itself and protects its own list.
 */
export class MergedRegistry implements OpenedRegistry {
  readonly #parts: readonly RegistryPart[]
  readonly #watched = new Map<string, { readonly list: ServiceList; readonly stop: () => void }>()

  /** After `CACHE_TIMEOUT_MS`, the first list of a service is delivered without the registries that have none. */
  constructor(parts: readonly RegistryPart[]) {
    this.#parts = parts
  }

  async register(description: InstanceDescription, options: WaitOptions = {}): Promise<RegistrationHandle> {
    const instance = newInstance(description)
    const attempts = this.#parts.map((part) => part.registerInstance(instance, options))
    const results = await Promise.allSettled(attempts)
    const made = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
    const failed = results.find((result) => result.status === 'rejected')
    if (failed) {
      const withdrawal = Promise.allSettled(made.map((one) => one.deregister()))
      await (options.signal?.aborted ? awaitUndo(nodeTimers, withdrawal) : withdrawal)
      throw failed.reason
    }
    const deregister = (): Promise<void> => allDone(made.map((one) => one.deregister()))
    return {
      get instance() {
        return made[0]!.instance
      },
      update: (change, wait) => allDone(made.map((one) => one.update(change, wait))),
      deregister,
      close: deregister,
      [Symbol.asyncDispose]: deregister,
    }
  }

  watch(service: string): WatchHandle {
    const watched = this.#watched.get(service) ?? this.#subscribe(service)
    return watched.list.watch(() => {
      this.#watched.delete(service)
      watched.stop()
    })
  }

  onInstanceFailure(instance: Instance): void {
    for (const part of this.#parts) part.onInstanceFailure?.(instance)
  }

  async services(options?: WaitOptions): Promise<readonly string[]> {
    const names = await Promise.all(this.#parts.map((part) => part.services(options)))
    return [...new Set(names.flat())].sort()
  }

  status(): RegistryStatus {
    const all = this.#parts.map((part) => part.status())
    const ignored = noneIgnored()
    for (const reason of Object.keys(ignored) as IgnoredReason[])
      for (const status of all) ignored[reason] += status.ignored[reason]
    const doubtful = [...this.#watched].flatMap(([service, { list }]) => {
      const source = list.current?.source ?? 'live'
      return source === 'live' ? [] : [[service, source] as const]
    })
    const total = Math.max(...all.map(({ registrations }) => registrations.total))
    const unverified = Math.max(
      ...all.map(({ registrations }) => registrations.total - registrations.verified),
    )
    const isAll = (state: RegistryStatus['state']): boolean => all.every((status) => status.state === state)
    return {
      state: isAll('connected') ? 'connected' : isAll('down') ? 'down' : 'suspended',
      url: all.map(({ url }) => url).join(','),
      cache: (['filled', 'empty'] as const).find((cache) => all.some((one) => one.cache === cache)) ?? 'off',
      registrations: { total, verified: total - unverified },
      doubtful: Object.fromEntries(doubtful),
      ignored,
      problem: all.find(({ problem }) => problem !== undefined)?.problem,
    }
  }

  async ready(options?: WaitOptions): Promise<void> {
    await Promise.all(this.#parts.map((part) => part.ready(options)))
  }

  close(): Promise<void> {
    for (const { list } of [...this.#watched.values()]) list.close()
    return allDone(this.#parts.map((part) => part.close()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #subscribe(service: string): { readonly list: ServiceList; readonly stop: () => void } {
    const watches = this.#parts.map((part) => part.watch(service))
    const list = new ServiceList(service)
    let waitsForAll = true
    let before: readonly (InstanceList | undefined)[] = []
    let departed: ReadonlySet<string> = new Set()
    const merge = (): void => {
      const lists = watches.map(({ current }) => current)
      departed = departedIds(departed, before, lists)
      before = lists
      const { instances, source } = mergeLists(lists, departed)
      // An empty list would fail calls at once, although the missing registry may know instances.
      if (!list.current && lists.includes(undefined) && (waitsForAll || instances.length === 0)) return
      if (list.current?.source !== source || !sameList(list.current.instances, instances))
        list.publish(instances, source)
    }
    const timer = nodeTimers.after(CACHE_TIMEOUT_MS, () => {
      waitsForAll = false
      merge()
    })
    for (const watch of watches) {
      watch.subscribe(merge)
      watch.ready().catch((error: unknown) => list.fail(error))
    }
    merge()
    const stop = (): void => {
      timer.cancel()
      for (const watch of watches) watch.close()
    }
    this.#watched.set(service, { list, stop })
    return { list, stop }
  }
}
