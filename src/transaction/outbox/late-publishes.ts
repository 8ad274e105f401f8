import { abortable, runWithTimeout, withTimeout } from '../../base/index.ts'
import { txError } from '../errors.ts'
import { RUN_TIMEOUT_MS } from '../tasks.ts'
import type { TransactionWorld } from '../world.ts'
import type { EventSource } from './event-source.ts'

interface LatePublish {
  readonly topic: string
  readonly startedMs: number
  readonly ended: Promise<void>
}

/**
 * The publishes that outlast their batch. A broker may take until the timeout to fail an event, as when one queue has no
 * leader, and the relay must publish the other events meanwhile. A later batch stores the results.
 */
export class LatePublishes<Event> {
  readonly #source: EventSource<Event>
  readonly #world: TransactionWorld
  readonly #onResult: () => void
  /** By message id, oldest first. */
  readonly #pending = new Map<string, LatePublish>()
  readonly #sent: Event[] = []
  readonly #failed: Event[] = []
  readonly #stopped = new AbortController()

  constructor(source: EventSource<Event>, world: TransactionWorld, onResult: () => void) {
    this.#source = source
    this.#world = world
    this.#onResult = onResult
  }

  /** Monotonic start time of the oldest pending publish. */
  get oldestMs(): number | undefined {
    return this.#pending.values().next().value?.startedMs
  }

  get hasResults(): boolean {
    return this.#sent.length + this.#failed.length > 0
  }

  /** The topics with a whole batch pending. Leasing no more of their events bounds the memory. */
  get saturatedTopics(): readonly string[] {
    const counts = new Map<string, number>()
    for (const { topic } of this.#pending.values()) counts.set(topic, (counts.get(topic) ?? 0) + 1)
    return [...counts].flatMap(([topic, count]) => (count >= this.#source.batchSize ? topic : []))
  }

  add(event: Event, result: Promise<void>, startedMs: number): void {
    const row = this.#source.firstRowOf(event)
    const timedOut = (): never => {
      const error = txError(
        'TX_UNAVAILABLE',
        `the publish to ${row.topic} did not end within ${RUN_TIMEOUT_MS} ms`,
      )
      this.#source.timedOut(row, error, startedMs)
      throw error
    }
    const end = (results: Event[]) => (): void => {
      this.#pending.delete(row.message_id)
      results.push(event)
      this.#onResult()
    }
    const leftMs = Math.max(0, startedMs + RUN_TIMEOUT_MS - this.#world.clock.monotonicMs())
    const ended = withTimeout(this.#world.timers, leftMs, result, timedOut).then(
      end(this.#sent),
      end(this.#failed),
    )
    this.#pending.set(row.message_id, { topic: row.topic, startedMs, ended })
  }

  /** Leaves out the events that are still being published after their work lease has expired. */
  without(events: readonly Event[]): readonly Event[] {
    if (this.#pending.size === 0 && !this.hasResults) return events
    const idOf = (event: Event): string => this.#source.firstRowOf(event).message_id
    const ended = new Set([...this.#sent, ...this.#failed].map(idOf))
    return events.filter((event) => !this.#pending.has(idOf(event)) && !ended.has(idOf(event)))
  }

  /** Deletes or postpones the events whose publishes have ended. After a failure, they are due when their work lease ends. */
  async storeResults(signal: AbortSignal): Promise<void> {
    const [sent, failed] = [this.#sent.splice(0), this.#failed.splice(0)]
    for (let at = 0; at < sent.length; at += this.#source.batchSize)
      await this.#source.remove(sent.slice(at, at + this.#source.batchSize), signal)
    if (failed.length > 0) await this.#source.postpone(failed, signal)
  }

  /** Resolves when the pending publishes have ended, or at `stop`. */
  async ended(): Promise<void> {
    const all = Promise.all([...this.#pending.values()].map(({ ended }) => ended))
    await abortable<unknown>(all, this.#stopped.signal).catch(() => {})
  }

  /** Waits for the pending publishes and stores their results, unless `stop` comes first. */
  async finish(): Promise<void> {
    await this.ended()
    const { signal } = this.#stopped
    if (!this.hasResults || signal.aborted) return
    const timedOut = (): Error => txError('TX_UNAVAILABLE', 'no answer in time')
    const bounds = { timeoutMs: RUN_TIMEOUT_MS, signal, timedOut }
    // After a failure, another relay publishes the events again.
    await runWithTimeout(this.#world.timers, bounds, (limit) => this.storeResults(limit)).catch(() => {})
  }

  stop(): void {
    this.#stopped.abort()
  }
}
