import type { Timer, Timers } from '../../platform/base/index.ts'
import type { Channel } from '../connection/channel.ts'
import { isUnavailable } from '../connection/refusals.ts'

export interface DeclarationChannelsSetup {
  readonly timers: Timers
  openChannel(): Promise<Channel>
  warn(problem: string): void
  /** The broker's reason, while it has blocked this connection. It then reads no request. */
  blockedBy(): string | undefined
  hasMetChannelLimit(): boolean
  /** True if the subject does not depend on a single node. */
  isReplicated(subject: string): boolean
}

interface Request {
  /** The queue or exchange, such as `queue "orders"`. */
  readonly subject: string
  readonly work: (channel: Channel) => Promise<unknown>
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** Time without an answer from which a request counts as stalled, in ms. */
const STALL_MS = 1_000
/** Further time after which a stalled request causes a warning, in ms. */
const WARNING_MS = 4_000
/** Channels that each stalled request adds. With two, the others pass n unavailable queues within log2(n) + 1 seconds. */
const CHANNELS_PER_STALL = 2

/**
 * The channels on which one connection declares and deletes. A channel carries one request at a time, because a refusal closes
 * it. Normally there is only one, because RabbitMQ closes a connection that exceeds its user's channel limit.
 *
 * RabbitMQ takes over a minute to refuse a request for a queue whose node is down (`rabbit_amqqueue:with/4`), and AMQP cannot
 * cancel a request. So a stalled request keeps its channel, and the requests for other subjects continue on further ones.
 * A client that has met the channel limit uses at most two: one for replicated subjects, and one for the others.
 */
export class DeclarationChannels {
  readonly #setup: DeclarationChannelsSetup
  readonly #waiting = new Set<Request>()
  /** The subjects of the requests in flight. Each has only one, so an unavailable queue occupies only one channel. */
  readonly #running = new Set<string>()
  readonly #stalled = new Set<string>()
  readonly #idle: Channel[] = []

  constructor(setup: DeclarationChannelsSetup) {
    this.#setup = setup
  }

  /** Describes the stalled requests for these subjects, by default for all; undefined if there is none. */
  problem(subjects: readonly string[] = [...this.#stalled]): string | undefined {
    const stalled = new Set(subjects.filter((subject) => this.#stalled.has(subject)))
    return stalled.size === 0 ? undefined : this.#unanswered([...stalled].join(', '))
  }

  /** Runs `work` on a channel that nothing else uses meanwhile. Rejects as `work` does, and with `MQ_…`. */
  run(subject: string, work: Request['work']): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.add({ subject, work, resolve, reject })
      this.#dispatch()
    })
  }

  get #channelsMax(): number {
    return 1 + CHANNELS_PER_STALL * this.#stalled.size
  }

  #dispatch(): void {
    for (const request of this.#waiting) {
      if (this.#running.size >= this.#channelsMax) return
      if (this.#mustWait(request.subject)) continue
      this.#waiting.delete(request)
      this.#running.add(request.subject)
      void this.#execute(request)
    }
  }

  #mustWait(subject: string): boolean {
    const { hasMetChannelLimit, isReplicated } = this.#setup
    if (!hasMetChannelLimit()) return this.#running.has(subject)
    return [...this.#running].some((other) => isReplicated(other) === isReplicated(subject))
  }

  async #execute({ subject, work, resolve, reject }: Request): Promise<void> {
    const { timers } = this.#setup
    let channel = this.#idle.pop()
    let timer: Timer | undefined
    try {
      if (!channel?.isOpen) channel = await this.#setup.openChannel()
      timer = timers.after(STALL_MS, () => {
        timer = timers.after(WARNING_MS, () => this.#setup.warn(this.#unanswered(subject)))
        this.#stalled.add(subject)
        this.#dispatch()
      })
      await work(channel)
      resolve()
    } catch (error) {
      reject(error)
      // Each further request for this queue would take as long to fail.
      if (isUnavailable(error)) this.#rejectWaiting(subject, error)
    }

    timer?.cancel()
    this.#running.delete(subject)
    this.#stalled.delete(subject)
    if (channel?.isOpen) this.#idle.push(channel)
    this.#dispatch()
    for (const surplus of this.#idle.splice(1)) void surplus.close()
  }

  #rejectWaiting(subject: string, error: unknown): void {
    for (const request of this.#waiting) {
      if (request.subject !== subject) continue
      this.#waiting.delete(request)
      request.reject(error)
    }
  }

  #unanswered(subjects: string): string {
    const reason = this.#setup.blockedBy()
    const cause =
      reason === undefined
        ? 'check whether one of its nodes is down'
        : `it has blocked publishers (${reason}), so free its memory or disk`
    return `the broker does not answer requests for ${subjects}; ${cause}`
  }
}
