import { onAbort, withTimeout } from '../../../platform/base/index.ts'
import { type MethodNames, recentCallsOf, type ServiceTable } from '../../core/index.ts'
import type { Lifecycle, ProcessHealth } from '../../http/index.ts'
import type { RpcWorld } from '../../world.ts'

/** Time after a `provide` for which the HTTP endpoint expects the next one, in ms. */
const NEXT_SERVICE_MS = 1_000

/** Health status of a server or one of its services. `unknown` means that the service is not provided. */
export type ServingStatus = 'serving' | 'draining' | 'unknown'

/** The state behind `fenbu.Health` and the probes of the HTTP endpoint. It notifies watchers of every change. */
export class ServingState implements Lifecycle {
  /** The health of the application that has opened the server. */
  ownerHealth: () => ProcessHealth = () => ({ live: true, ready: true })
  readonly #services: ServiceTable
  readonly #world: Pick<RpcWorld, 'clock' | 'timers'>
  readonly #watchers = new Set<() => void>()
  #draining = false
  /** The monotonic time until which further services are expected. */
  #startEndsMs = Number.POSITIVE_INFINITY

  constructor(services: ServiceTable, world: Pick<RpcWorld, 'clock' | 'timers'>) {
    this.#services = services
    this.#world = world
  }

  health(): ProcessHealth {
    const { live, ready } = this.ownerHealth()
    return { live, ready: ready && !this.#draining }
  }

  /** A service of the application was provided. */
  provided(): void {
    this.#startEndsMs = this.#world.clock.monotonicMs() + NEXT_SERVICE_MS
    this.changed()
  }

  expects(names: MethodNames): boolean {
    // Only a service that is provided, in that group and version, has recent calls.
    return (
      this.#world.clock.monotonicMs() < this.#startEndsMs &&
      !this.#draining &&
      recentCallsOf(this.#services, names) === undefined
    )
  }

  async awaitService(names: MethodNames, timeoutMs: number): Promise<number> {
    const { clock, timers } = this.#world
    const dueMs = clock.monotonicMs() + timeoutMs
    while (this.expects(names) && clock.monotonicMs() < dueMs) {
      const waitMs = Math.ceil(Math.min(dueMs, this.#startEndsMs) - clock.monotonicMs())
      let wake = (): void => {}
      const changed = new Promise<void>((resolve) => {
        wake = resolve
      })
      this.#watchers.add(wake)
      await withTimeout(timers, Math.max(1, waitMs), changed, () => {})
      this.#watchers.delete(wake)
    }
    return Math.max(1, Math.ceil(dueMs - clock.monotonicMs()))
  }

  /** Returns the status of a service in any group and version, or of the server if `service` is undefined. */
  of(service: string | undefined): ServingStatus {
    if (service !== undefined && !this.#services.hasAny(service)) return 'unknown'
    return this.#draining ? 'draining' : 'serving'
  }

  drain(): void {
    this.#draining = true
    this.changed()
  }

  /** Wakes the watchers after a service was provided or withdrawn. */
  changed(): void {
    for (const notify of this.#watchers) notify()
  }

  /** Yields the current status and every change, until the server drains or `signal` aborts. */
  async *watch(service: string | undefined, signal: AbortSignal): AsyncGenerator<ServingStatus, void> {
    let wake = (): void => {}
    const notify = (): void => wake()
    this.#watchers.add(notify)
    const removeListener = onAbort(signal, notify)
    try {
      for (let reported: ServingStatus | undefined; !signal.aborted; ) {
        const status = this.of(service)
        const woken = new Promise<void>((resolve) => {
          wake = resolve
        })
        if (status !== reported) yield status
        reported = status
        // An open watch would delay the server's shutdown.
        if (this.#draining) return
        if (this.of(service) === reported) await woken
      }
    } finally {
      this.#watchers.delete(notify)
      removeListener()
    }
  }
}
