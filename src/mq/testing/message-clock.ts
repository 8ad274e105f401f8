import type { Clock, Timer } from '../../platform/base/index.ts'
import { isLoopback } from '../../platform/host/index.ts'
import type { MqUrl } from '../connection/url.ts'
import { advancingWallMs } from '../failures/advancing-clock.ts'
import type { MqClientWorld } from '../world.ts'
import {
  type ClientActivity,
  type RetryWait,
  type TestServerClient,
  type TestServerEntry,
  testServerAt,
} from './test-servers.ts'

type Waiting = Pick<RetryWait, 'queue' | 'deliveries'>

interface PendingRetry {
  /** By the monotonic clock, with the skipped time. */
  readonly dueMs: number
  readonly waiting: () => Waiting
  readonly end: () => void
  timer: Timer
}

/**
 * The clock of the times in the headers of messages: when a delay or a retry is due, and when a message expires. It is the
 * client's own clock, plus the time that `settle` of its test server has skipped. Heartbeats and timeouts do not use it.
 */
export class MessageClock implements Clock, TestServerClient {
  readonly #world: MqClientWorld
  readonly #virtualHost: string
  /** The port at which the broker could be a test server. */
  readonly #port: number | undefined
  readonly #sending: () => Omit<ClientActivity, 'retryWaits'>
  readonly #retries = new Set<PendingRetry>()
  #server: TestServerEntry | undefined

  constructor(
    { hosts, virtualHost }: MqUrl,
    world: MqClientWorld,
    sending: () => Omit<ClientActivity, 'retryWaits'>,
  ) {
    this.#world = world
    this.#virtualHost = virtualHost
    this.#port = hosts.find(({ host }) => isLoopback(host))?.port
    this.#sending = sending
    this.join()
  }

  /** 0 unless the broker is a test server of this process. */
  get skippedMs(): number {
    return this.#server?.skippedMs ?? 0
  }

  /** Looks for the test server. Call it for each new connection, because the server may have started after the client. */
  join(): void {
    this.leave()
    this.#server = this.#port === undefined ? undefined : testServerAt(this.#port)
    this.#server?.clients.add(this)
  }

  leave(): void {
    this.#server?.clients.delete(this)
  }

  monotonicMs(): number {
    return this.#world.clock.monotonicMs()
  }

  wallMs(): number {
    return this.#world.clock.wallMs() + this.skippedMs
  }

  /** Like `wallMs`, but it also advances while a test has frozen `Date`. */
  advancingWallMs(): number {
    return advancingWallMs(this.#world.clock) + this.skippedMs
  }

  /** Sets the timer of a retry that waits in this process. Skipped time shortens it. */
  afterRetryDelay(delayMs: number, waiting: () => Waiting, action: () => void): Timer {
    if (this.#server === undefined) return this.#world.timers.after(delayMs, action)

    const cancel = (): void => {
      retry.timer.cancel()
      this.#retries.delete(retry)
    }
    const end = (): void => {
      cancel()
      action()
    }
    const timer = this.#world.timers.after(delayMs, end)
    const retry: PendingRetry = { dueMs: this.#elapsedMs + delayMs, waiting, end, timer }
    this.#retries.add(retry)
    return { cancel }
  }

  activity(): ClientActivity {
    const retryWaits = [...this.#retries].map(({ dueMs, waiting }) => ({
      ...waiting(),
      virtualHost: this.#virtualHost,
      leftMs: dueMs - this.#elapsedMs,
    }))
    return { ...this.#sending(), retryWaits }
  }

  timeSkipped(): void {
    for (const retry of [...this.#retries]) {
      const leftMs = retry.dueMs - this.#elapsedMs
      retry.timer.cancel()
      if (leftMs <= 0) retry.end()
      else retry.timer = this.#world.timers.after(leftMs, retry.end)
    }
  }

  get #elapsedMs(): number {
    return this.monotonicMs() + this.skippedMs
  }
}
