import { BackgroundTask, type TaskWorld } from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import { type Broker, COUNTER_NAMES, deliveriesOf, MessageCounters, sumOfCounters } from './core/index.ts'

/** Interval of the samples, as in RabbitMQ. */
const SAMPLE_MS = 5_000
const ZERO = new MessageCounters()

/** Message rates, from periodic samples of the counters of all queues and virtual hosts. */
export class MessageRates {
  readonly #world: TaskWorld
  readonly #task: BackgroundTask
  readonly #broker: Broker
  /** Counters that are still zero have no entry. */
  readonly #samples = new WeakMap<MessageCounters, { totals: MessageCounters; increase: MessageCounters }>()
  #sampledMs: number | undefined
  /** Converts an increase between the last two samples to a rate. */
  #perSecond = 0

  constructor(world: TaskWorld, broker: Broker) {
    this.#world = world
    this.#broker = broker
    this.#task = new BackgroundTask(world, {
      run: async () => this.#sampleAll(),
      timeoutMs: SAMPLE_MS,
      intervalMs: SAMPLE_MS,
      backoffMs: SAMPLE_MS,
      backoffMsMax: SAMPLE_MS,
      reporter: new TaskLog('sampling of message rates'),
    })
  }

  /** Takes the first sample, unless sampling has begun. */
  start(): void {
    if (this.#sampledMs === undefined) this.#task.wake()
  }

  stop(): void {
    void this.#task.stop()
  }

  /** Returns the summed increase per second between the last two samples. It is zero until there are two. */
  of(parts: readonly MessageCounters[], read: (counters: MessageCounters) => number): number {
    const increase = parts.reduce((sum, part) => sum + read(this.#samples.get(part)?.increase ?? ZERO), 0)
    return Math.round(increase * this.#perSecond * 10) / 10
  }

  #sampleAll(): void {
    const nowMs = this.#world.clock.monotonicMs()
    this.#perSecond = this.#sampledMs === undefined ? 0 : 1_000 / (nowMs - this.#sampledMs)
    this.#sampledMs = nowMs
    for (const host of this.#broker.state.hosts.values()) {
      this.#sample(host.counters)
      for (const queue of host.queues.values()) this.#sample(queue.counters)
    }
  }

  #sample(counters: MessageCounters): void {
    if (activityOf(counters) === 0) return
    const last = this.#samples.get(counters) ?? { totals: ZERO, increase: ZERO }
    if (activityOf(counters) === activityOf(last.totals)) {
      last.increase = ZERO
      return
    }
    const increase = new MessageCounters()
    for (const name of COUNTER_NAMES) increase[name] = counters[name] - last.totals[name]
    this.#samples.set(counters, { totals: sumOfCounters([counters]), increase })
  }
}

/** Returns a number that rises whenever any of the counters does. */
function activityOf(counters: MessageCounters): number {
  return counters.publish + counters.confirm + deliveriesOf(counters) + counters.getEmpty + counters.ack
}
