import { BackgroundTask, shown } from '../../platform/base/index.ts'
import { commandHint } from '../../platform/base/internal.ts'
import {
  closeTask,
  IN_PROBLEM_LIST,
  RUN_TIMEOUT_MS,
  type TransactionWorld,
  txError,
} from '../../sql/internal.ts'
import type { RoutedTopic } from '../destinations/destination.ts'
import { type Backlog, type EventStore, OVERDUE_MS } from '../store/event-store.ts'
import { type OldRows, tablesWithoutSchema, topicNameOf } from '../store/old-rows.ts'
import type { FailedEvents } from './failed-events.ts'

/** The waiting events of one topic. */
export interface TopicBacklog extends Omit<Backlog, 'destination'> {
  readonly topic: string
}

interface Setup {
  readonly store: EventStore
  readonly oldRows: OldRows
  readonly failures: FailedEvents
  /** By name. */
  readonly topics: ReadonlyMap<string, RoutedTopic>
  /** Whether this process publishes the events of a destination. */
  isRelayed(destination: string): boolean
}

/** Interval of the measurement, in ms. */
const MEASURE_MS = 10_000
/** Least time between two measurements, in ms, however often the metrics are read. */
const GAP_MS = 1_000

/** Measures the waiting events of one database, and reports those that no process publishes. */
export class BacklogMonitor {
  readonly #setup: Setup
  readonly #world: TransactionWorld
  readonly #task: BackgroundTask
  #measured: readonly TopicBacklog[] = []
  /** The destinations with overdue events that this process does not relay. */
  #overdue: readonly string[] = []
  /** The tables of another schema with overdue events that this process would relay. */
  #otherTables: readonly string[] = []

  constructor(setup: Setup, world: TransactionWorld) {
    this.#setup = setup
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

  /** The error of the last measurement, or the overdue events of other destinations, as after a topic has got another exchange. */
  get problem(): unknown {
    if (this.#otherTables.length > 0) {
      const text = `events that were stored without the option schema have waited in ${this.#otherTables.join(' and ')} for ${OVERDUE_MS} ms: if they are this service's, run openOutbox without that option, with the same topics and service, until it has published them. They arrive after any later events of their keys`
      return txError('TX_UNAVAILABLE', text)
    }

    const [first] = this.#overdue
    if (this.#task.problem !== undefined || first === undefined) return this.#task.problem

    const own = this.#setup.topics.get(topicNameOf(first))?.destination
    const ofThisProcess =
      own === undefined || own === first ? '' : `; this process publishes that name to ${own}`
    const command = commandHint('fenbu outbox redirect --url URL', [], {
      destination: first,
      to: 'DESTINATION',
    })
    const names = [...new Set(this.#overdue.map((each) => shown(topicNameOf(each))))].join(', ')
    const text = `no process has published the events of ${names} within ${OVERDUE_MS} ms, and this one does not relay their destination: run a relay of ${first}. Only if no service uses that destination any longer, give them another one with: ${command}${ofThisProcess}`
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
    const { store, oldRows, failures, topics, isRelayed } = this.#setup
    await failures.forgetResolved(signal)
    await oldRows.find(signal)
    const backlogs = await store.backlog(oldRows.tables, signal)

    const empty = [...topics.values()].map(({ destination }) => ({
      destination,
      events: 0,
      stuck: 0,
      ageMs: 0,
    }))
    this.#measured = byTopic([...empty, ...backlogs])
    // The relay reports the failures of this process's own destinations.
    this.#overdue = backlogs.flatMap(({ destination, ageMs }) =>
      ageMs > OVERDUE_MS && !isRelayed(destination) ? destination : [],
    )

    const otherTables: string[] = []
    for (const table of await tablesWithoutSchema(store, signal)) {
      const waiting = await store.backlog([table], signal)
      if (waiting.some(({ destination, ageMs }) => ageMs > OVERDUE_MS && isRelayed(destination)))
        otherTables.push(table.name)
    }
    this.#otherTables = otherTables
    return MEASURE_MS
  }
}

/** Adds up the destinations that have the same name. */
export function byTopic(backlogs: readonly Backlog[]): readonly TopicBacklog[] {
  const topics = new Map<string, TopicBacklog>()
  for (const backlog of backlogs) {
    const topic = topicNameOf(backlog.destination)
    const { events = 0, stuck = 0, ageMs = 0 } = topics.get(topic) ?? {}
    topics.set(topic, {
      topic,
      events: events + backlog.events,
      stuck: stuck + backlog.stuck,
      ageMs: Math.max(ageMs, backlog.ageMs),
    })
  }
  return [...topics.values()]
}
