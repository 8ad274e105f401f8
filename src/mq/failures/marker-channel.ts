import { type FenbuError, isFenbuError, type Timer, type Timers } from '../../platform/base/index.ts'
import type { Channel } from '../connection/channel.ts'
import { mqClientError } from '../errors.ts'

/** The wait is counted in ticks, so that a handler which blocks the event loop does not make the broker seem silent. */
const TICK_MS = 1_000
const SILENT_TICKS_MAX = 5
const MARKER_IN_REFUSAL = /\.run\.[0-9a-f]+'/

/**
 * The one channel that all crash markers of a connection share. It is not a consumer's channel, because a refusal closes it.
 *
 * A request for a marker whose node is down blocks the channel for over a minute. Messages must not wait for that, so all work
 * fails once the channel has been silent for five seconds, and until the broker has answered.
 */
export class MarkerChannel {
  readonly #open: (closed: () => void) => Promise<Channel>
  readonly #timers: Timers
  /** The functions that fail the work in flight. */
  readonly #pending = new Set<(error: FenbuError) => void>()
  #channel: Promise<Channel> | undefined
  #timer: Timer | undefined
  #isStalled = false

  constructor(open: (closed: () => void) => Promise<Channel>, timers: Timers) {
    this.#open = open
    this.#timers = timers
  }

  get isStalled(): boolean {
    return this.#isStalled
  }

  /** Runs `work` for the marker queue `name`, beside that of other markers. It may run several times. Rejects with `MQ_…`. */
  run<Result>(name: string, work: (channel: Channel) => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#isStalled) throw stalledError()
      if (this.#pending.add(reject).size === 1) this.#watch(SILENT_TICKS_MAX)

      void this.#attempt(name, work)
        .then(resolve, reject)
        .then(() => {
          this.#pending.delete(reject)
          this.#timer?.cancel()
          if (this.#pending.size > 0) this.#watch(SILENT_TICKS_MAX)
        })
    })
  }

  /** Repeats work that the refusal of another marker has interrupted. The loop ends, because that marker does not repeat its own. */
  async #attempt<Result>(name: string, work: (channel: Channel) => Promise<Result>): Promise<Result> {
    for (;;) {
      this.#channel ??= this.#open(() => this.#reset()).catch((error: unknown) => {
        this.#reset()
        throw error
      })
      try {
        return await work(await this.#channel)
      } catch (error) {
        const refusal = isFenbuError(error) ? error.message : ''
        const isOfOtherMarker =
          MARKER_IN_REFUSAL.test(refusal) && !refusal.includes(name.slice(name.lastIndexOf('.')))
        if (!isOfOtherMarker || this.#pending.size === 0) throw error
      }
    }
  }

  #watch(ticks: number): void {
    this.#timer = this.#timers.after(TICK_MS, () => (ticks > 1 ? this.#watch(ticks - 1) : this.#stall()))
  }

  #stall(): void {
    this.#isStalled = true
    for (const reject of this.#pending) reject(stalledError())
    this.#pending.clear()
    // The close returns the records that the abandoned work still receives.
    this.#channel?.then((channel) => channel.close()).catch(() => undefined)
  }

  #reset(): void {
    this.#channel = undefined
    this.#isStalled = false
  }
}

function stalledError(): FenbuError {
  return mqClientError(
    'MQ_UNCONFIRMED',
    'the broker does not answer a request for a crash marker; check whether one of its nodes is down',
  )
}
