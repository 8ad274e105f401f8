import type { ServerHttp2Session } from 'node:http2'
import { withTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { USER_AGENT } from '../wire/triple.ts'

/**
 * Longest default delay, in ms. After its first ten changes, a Dubbo consumer applies a list of providers at most once in
 * 5,000 ms (`delay-notification`).
 */
const DELAY_MS_DEFAULT = 6_000

/**
 * The time for which a provider keeps serving after a deregistration. A Java consumer learns of it late, and does not
 * retry a refused stream. It closes its connection once it has learned of it, so the default delay ends with the last
 * connection. fenbu's consumers retry elsewhere, and are not waited for.
 */
export class DrainDelay {
  readonly #fixedMs: number | undefined
  readonly #awaited = new Set<ServerHttp2Session>()
  readonly #waiters = new Set<() => void>()
  #isClosed = false

  /** `fixedMs` replaces the default delay, and passes whether or not consumers are connected. */
  constructor(fixedMs: number | undefined) {
    this.#fixedMs = fixedMs
  }

  connected(session: ServerHttp2Session): void {
    const forget = (): void => {
      this.#awaited.delete(session)
      this.#wakeIfOver()
    }
    this.#awaited.add(session)
    session.once('close', forget)
    session.once('stream', (_stream, headers) => {
      if (headers['user-agent'] === USER_AGENT) forget()
    })
  }

  async wait(maxMs: number): Promise<void> {
    const delayMs = Math.min(this.#fixedMs ?? DELAY_MS_DEFAULT, maxMs)
    if (delayMs === 0 || this.#isOver) return
    let wake = (): void => {}
    const over = new Promise<void>((resolve) => {
      wake = resolve
    })
    this.#waiters.add(wake)
    await withTimeout(nodeTimers, delayMs, over, () => {})
    this.#waiters.delete(wake)
  }

  /** Ends all waits, including later ones. */
  close(): void {
    this.#isClosed = true
    this.#wakeIfOver()
  }

  get #isOver(): boolean {
    return this.#isClosed || (this.#fixedMs === undefined && this.#awaited.size === 0)
  }

  #wakeIfOver(): void {
    if (this.#isOver) for (const wake of this.#waiters) wake()
  }
}
