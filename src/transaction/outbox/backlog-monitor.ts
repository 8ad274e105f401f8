import { BackgroundTask, shown } from '../../platform/base/index.ts'
import { closeTask, IN_PROBLEM_LIST, RUN_TIMEOUT_MS, txError } from '../../platform/sql/internal.ts'
import type { TransactionWorld } from '../world.ts'
import type { EventStore, EventTableName, TopicBacklog } from './event-store.ts'
import type { EventTopic } from './event-topic.ts'
import type { FailedEvents } from './failed-events.ts'
import { relayedTopicsOf, topicNameOf, withTopicName } from './stored-topic.ts'

/** Interval of the measurement, in ms. */
const MEASURE_MS = 10_000
/** Least time between two measurements, in ms, however often the metrics are read. */
const GAP_MS = 1_000
/** Age from which the events of a topic that this process does not relay are reported, in ms. */
const OVERDUE_MS = 60_000

/** Measures the waiting events of one database, and deletes the failures of events that are gone. */
export class BacklogMonitor {
  readonly #store: EventStore
  readonly #failures: FailedEvents
  readonly #tables: () => readonly EventTableName[]
  readonly #topics: readonly EventTopic[]
  readonly #isRelaying: boolean
  readonly #world: TransactionWorld
  readonly #task: BackgroundTask
  #measured: readonly TopicBacklog[] = []
  /** Names of the topics with overdue events that this process does not relay. */
  #overdue: ReadonlySet<string> = new Set()

  /** `tables` returns those that exist. */
  constructor(
    store: EventStore,
    failures: FailedEvents,
    tables: () => readonly EventTableName[],
    topics: readonly EventTopic[],
    isRelaying: boolean,
    world: TransactionWorld,
  ) {
    this.#store = store
    this.#failures = failures
    this.#tables = tables
    this.#topics = topics
    this.#isRelaying = isRelaying
    this.#world = world
    this.#task = new BackgroundTask(world, {
      run: (signal) => this.#run(signal),
      timeoutMs: RUN_TIMEOUT_MS,
      gapMs: GAP_MS,
      backoffMs: GAP_MS,
      backoffMsMax: 5 * GAP_MS,
      reporter: IN_PROBLEM_LIST,
    })
  }

  /** The error of the last measurement, or the overdue events of other topics, such as one that was renamed. */
  get problem(): unknown {
    if (this.#task.problem !== undefined) return this.#task.problem

    if (this.#overdue.size === 0) return undefined

    const names = [...this.#overdue].map((topic) => shown(topic)).join(', ')
    const text = `no process has published the events of ${names} within ${OVERDUE_MS} ms, and this one does not relay them: add the name to the option topics of a process that runs a relay, with the routing options of its publisher, or see fenbu outbox list`
    return txError('TX_UNAVAILABLE', text)
  }

  /** Returns the last measurement, which is empty before the first, and requests the next. It includes other processes' topics. */
  read(): readonly TopicBacklog[] {
    this.#task.schedule(0)
    return this.#measured
  }

  start(): void {
    this.#task.schedule(MEASURE_MS)
  }

  close(): Promise<void> {
    return closeTask(this.#world.timers, this.#task)
  }

  async #run(signal: AbortSignal): Promise<number> {
    const [store, failures, tables] = [this.#store, this.#failures, this.#tables()]
    await failures.forgetResolved(tables, signal)
    // An unusable table is tried again only while events wait, because each try is an error in the database's log.
    if (failures.hasTable || this.#measured.some(({ events }) => events > 0))
      await failures.withTable(() => store.removeResolvedFailures(tables, signal), signal)
    const stored: TopicBacklog[] = []
    for (const table of tables) stored.push(...(await store.backlog(table, failures.hasTable, signal)))

    const byTopic = new Map(this.#topics.map(({ name }) => [name, { topic: name, events: 0, ageMs: 0 }]))
    const ages = failures.ages()
    for (const { topic, events, ageMs } of stored.map(withTopicName)) {
      const before = byTopic.get(topic)
      byTopic.set(topic, {
        topic,
        events: events + (before?.events ?? 0),
        ageMs: Math.max(ageMs, before?.ageMs ?? 0, ages.get(topic) ?? 0),
      })
    }
    this.#measured = [...byTopic.values()]

    // The relay reports the failures of this process's own topics.
    const relayed = this.#isRelaying ? this.#topics.flatMap(relayedTopicsOf) : []
    const overdue = stored.filter(({ topic, ageMs }) => ageMs > OVERDUE_MS && !relayed.includes(topic))
    this.#overdue = new Set(overdue.map(({ topic }) => topicNameOf(topic)))
    return MEASURE_MS
  }
}
