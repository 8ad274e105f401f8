import type { ServiceTable } from '../../core/index.ts'

/** Whether calls are taken: of the server, or of one service of it. `unknown`: no such service here. */
export type ServingStatus = 'serving' | 'draining' | 'unknown'

/** What a server says of itself to those who ask whether it takes calls; it draws attention to each change. */
export class ServingState {
  readonly #services: ServiceTable
  readonly #watchers = new Set<() => void>()
  #draining = false

  constructor(services: ServiceTable) {
    this.#services = services
  }

  /** Of a service in any group and version; without a name of the server. */
  of(service: string | undefined): ServingStatus {
    if (service !== undefined && !this.#services.hasAny(service)) return 'unknown'
    return this.#draining ? 'draining' : 'serving'
  }

  drain(): void {
    this.#draining = true
    this.changed()
  }

  /** Something was provided, or withdrawn. */
  changed(): void {
    for (const notify of this.#watchers) notify()
  }

  /** The status now, and again whenever it is another one, until the server drains or `signal` aborts. */
  async *watch(service: string | undefined, signal: AbortSignal): AsyncGenerator<ServingStatus, void> {
    let wake = (): void => {}
    const notify = (): void => wake()
    this.#watchers.add(notify)
    signal.addEventListener('abort', notify)
    try {
      for (let reported: ServingStatus | undefined; !signal.aborted; ) {
        const status = this.of(service)
        const woken = new Promise<void>((resolve) => {
          wake = resolve
        })
        if (status !== reported) yield status
        reported = status
        // A watch that went on would keep the server from ending.
        if (this.#draining) return
        if (this.of(service) === reported) await woken
      }
    } finally {
      this.#watchers.delete(notify)
      signal.removeEventListener('abort', notify)
    }
  }
}
