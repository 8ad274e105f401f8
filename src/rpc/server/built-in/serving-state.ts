import { onAbort, type Timers } from '../../../platform/base/index.ts'
import type { ServiceTable } from '../../core/index.ts'
import type { Lifecycle, ProcessHealth } from '../../http/index.ts'

/** Health status of a server or one of its services. `unknown` means that the service is not provided. */
export type ServingStatus = 'serving' | 'draining' | 'unknown'

/** The state behind `fenbu.Health` and the probes of the HTTP endpoint. It notifies watchers of every change. */
export class ServingState implements Lifecycle {
  hasProvided = false
  /** The health of the application that has opened the server. */
  ownerHealth: () => ProcessHealth = () => ({ live: true, ready: true })
  readonly #services: ServiceTable
  readonly #timers: Timers
  readonly #watchers = new Set<() => void>()
  #draining = false

  constructor(services: ServiceTable, timers: Timers) {
    this.#services = services
    this.#timers = timers
  }

  health(): ProcessHealth {
    const { live, ready } = this.ownerHealth()
    return { live, ready: ready && !this.#draining }
  }

  async awaitService(service: string, timeoutMs: number): Promise<void> {
    const timedOut = new AbortController()
    const timer = this.#timers.after(timeoutMs, () => timedOut.abort())
    for await (const status of this.watch(service, timedOut.signal)) if (status !== 'unknown') break
    timer.cancel()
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
