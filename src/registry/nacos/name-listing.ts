import { abortable } from '../../platform/base/index.ts'
import { type NacosSession, serviceNames } from '../../platform/engines/nacos/index.ts'

interface Listing {
  readonly session: NacosSession
  readonly begunMs: number
  readonly names: Promise<readonly string[]>
}

/** The names of all services, which the readers of one registry share. A company's group can have thousands. */
export class NameListing {
  readonly #ageMsMax: number
  #last: Listing | undefined

  constructor(ageMsMax: number) {
    this.#ageMsMax = ageMsMax
  }

  /** Returns a listing that is recent, and has not begun before `notBeforeMs` on the monotonic clock. */
  since(notBeforeMs: number, session: NacosSession, signal: AbortSignal): Promise<readonly string[]> {
    const nowMs = performance.now()
    const oldestMs = Math.max(notBeforeMs, nowMs - this.#ageMsMax)
    if (this.#last?.session === session && this.#last.begunMs >= oldestMs)
      return abortable(this.#last.names, signal)

    const listing = { session, begunMs: nowMs, names: serviceNames(session, {}) }
    this.#last = listing
    listing.names.catch(() => {
      if (this.#last === listing) this.#last = undefined
    })
    return abortable(listing.names, signal)
  }
}
