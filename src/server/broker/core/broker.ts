import type { Random } from '../../../platform/base/index.ts'
import { MinHeap } from '../../../platform/base/index.ts'
import { PageMemory } from './backlog/page-memory.ts'
import type { PageStore } from './backlog/page-store.ts'
import { sharingFor } from './backlog/sharing.ts'
import { RetainedBuffers } from './channel/retained-buffers.ts'
import { SharedQuota } from './connection/shared-quota.ts'
import { deadLetterOf } from './dead-letter.ts'
import { settingOf } from './limit-settings.ts'
import { BrokerState } from './log/broker-state.ts'
import { COMMAND } from './log/commands.ts'
import { type EntryLog, Journal } from './log/journal.ts'
import { messageBytes } from './message.ts'
import { envelopeOf, headersOf } from './message-writer.ts'
import type { BrokerOptions } from './options.ts'
import type { Queue } from './queue/queue.ts'
import type { QueueContext, Removal } from './queue/queue-context.ts'
import { Strictness } from './strictness.ts'
import { DirectReplies } from './topology/direct-replies.ts'
import { routesIn } from './topology/extra-routes.ts'
import { route } from './topology/router.ts'
import { TopologyChanges } from './topology/topology-changes.ts'
import { type PasswordVerifier, type SlowPasswordVerifier, UserTable } from './users.ts'

/** The broker's environment: log, page store, randomness and scheduling. */
export interface BrokerWorld {
  readonly log: EntryLog
  readonly pages: PageStore
  readonly random: Random
  /** Schedules one call of `tick`, after the pending input has been handled. */
  soon(): void
  /** Schedules a call of `tick` at or shortly after this wall-clock time. */
  wakeAt(ms: number): void
  /**
   * Time for which acknowledgements wait for another change, whose log entry and fsync they then share, in ms. No client
   * waits for them, and a crash meanwhile only repeats deliveries. Default 0.
   */
  readonly ackDelayMs?: number
  /** False while another node may be delivering. Ticks then do nothing, until the next `schedule`. Default: true. */
  holdsLease?(): boolean
  /** Reports an accepted request that RabbitMQ would refuse. Default: not reported. */
  warn?(message: string): void
  /** Reports a dead letter of `queue` that does not enter `target`, where it has been before. Default: not reported. */
  droppedFromCycle?(queue: Queue, target: Queue): void
  /** Checks the password of a user in the log. Default: such users cannot log in with a password. */
  readonly verifyPassword?: PasswordVerifier
  readonly verifyPasswordHash?: SlowPasswordVerifier
}

/** Consumers that compete for one limit: a channel's prefetch, or a connection's write buffer. */
export interface ConsumerGroup {
  readonly consumers: ReadonlyMap<string, { readonly queue: Queue; readonly lastDelivery: number }>
}

/**
 * Each dead letter can reach many queues that dead-letter it again, so without this limit one message could block the
 * broker for hours.
 */
const DEAD_LETTERS_PER_TICK = 1_000

/** The quota for partially received messages, as a multiple of `maxMessageBytes`. */
const PARTIAL_MESSAGES = 16

/** An object that can be woken at a wall-clock time with `Broker.setTimer`. */
export interface TimerTarget {
  onTimer(): void
}

/** An object with work to do at the end of a tick. */
export interface TickListener {
  tickEnded(): void
}

/** A connection that is paused by back-pressure. */
export interface HeldPublisher {
  /** Reports a resource alarm, which may last long. Short pauses are not reported. */
  blocked(reason: string): void
  released(): void
}

/**
 * The state that all connections share, and the broker's main loop.
 *
 * Client input changes transient queues immediately, and durable ones through the log. Once per event-loop iteration,
 * `tick` dispatches messages to consumers, sends confirms, and proposes the pending changes as one log entry.
 */
export class Broker implements QueueContext {
  /** Replaced when the configured users change. */
  options: BrokerOptions
  /** The fenbu version that is reported to clients. */
  readonly version: string
  readonly memory: PageMemory
  readonly journal: Journal
  readonly users: UserTable
  readonly strictness: Strictness
  readonly changes: TopologyChanges
  readonly replies: DirectReplies
  /** Quota for the bytes of incomplete messages and uncommitted transactions. */
  readonly partial: SharedQuota
  readonly retainedBuffers: RetainedBuffers = new RetainedBuffers()
  /** Quota for channels and consumers. */
  readonly opened: SharedQuota
  /** Quota for slots of unacknowledged deliveries. */
  readonly unacked: SharedQuota
  state: BrokerState = new BrokerState()
  /** Wall-clock time of the current tick. */
  nowMs = 0
  /** See `QueueContext.skippedMs`. */
  skippedMs = 0
  /** Number of deliveries so far, which orders consumers by when they were last served. */
  deliveries = 0
  /** Returns the number of servers that store a durable message, which is reported to clients. */
  replicas: () => number = () => 1
  readonly #world: BrokerWorld
  readonly #deadlines = new MinHeap<TimerTarget>()
  #awake: Queue[] = []
  readonly #resumed = new Set<ConsumerGroup>()
  #tickListeners: TickListener[] = []
  #isScheduled = false
  /** Number of messages dead-lettered in this tick. */
  #deadLetters = 0
  #isServing = false
  /** Publishers that are paused until the broker is no longer overloaded. */
  #held: HeldPublisher[] = []
  #alarm: string | undefined
  /** The journal's batch whose acknowledgements wait, and the wall-clock time since which they do. */
  #delayed = { batch: 0, sinceMs: 0 }

  constructor(world: BrokerWorld, options: BrokerOptions, version: string) {
    this.#world = world
    this.options = options
    this.version = version
    const relieved = (): void => {
      if (this.#held.length > 0) this.schedule()
    }
    this.memory = new PageMemory(world.pages, options.memoryBytes, () => this.schedule())
    this.journal = new Journal(world.log, relieved)
    this.users = new UserTable(
      options.users,
      () => this.state.accounts,
      world.verifyPassword ?? (() => false),
      world.verifyPasswordHash,
    )
    this.strictness = new Strictness(options.strict, (message) => world.warn?.(message))
    this.replies = new DirectReplies(world.random)
    this.partial = new SharedQuota(
      'bytes of incomplete messages and uncommitted transactions',
      PARTIAL_MESSAGES * options.maxMessageBytes,
      settingOf('maxMessageBytes'),
    )
    this.opened = new SharedQuota(
      'channels and consumers',
      options.maxClientObjects,
      settingOf('maxClientObjects'),
    )
    this.unacked = new SharedQuota(
      'slots for unacknowledged deliveries',
      options.maxUnacknowledged,
      settingOf('maxUnacknowledged'),
    )
    this.changes = new TopologyChanges(this)
  }

  /** False during recovery and on a follower, when the broker only applies log entries. */
  get isServing(): boolean {
    return this.#isServing
  }

  get holdsLease(): boolean {
    return this.#world.holdsLease?.() ?? true
  }

  /** Starts serving after recovery. Messages that may have been delivered before are marked as redelivered. */
  serve(nowMs: number, isReplicated = false): void {
    this.nowMs = nowMs
    this.#isServing = true
    for (const name of this.options.virtualHosts) this.state.host(name)
    for (const queue of this.state.logged.values()) queue.recovered()
    this.#logStart(isReplicated)
    this.changes.deleteDeferred()
    this.#deleteShadowedUsers()
    this.schedule()
  }

  /**
   * Logs which messages were never delivered, so that the next start need not mark them as redelivered. Call it at a
   * clean shutdown, after all clients have disconnected.
   */
  shutDown(nowMs: number): void {
    if (!this.#isServing) return
    for (const queue of this.state.logged.values())
      for (const [level, first] of queue.levels.undelivered()) this.journal.undelivered(queue, level, first)
    this.journal.expedite()
    this.tick(nowMs)
  }

  /** Frees the messages of all queues without logging anything, when another broker has taken over the durable state. */
  discard(): void {
    for (const host of this.state.hosts.values()) for (const queue of host.allQueues()) queue.delete()
  }

  /** Replaces the configured users, and creates the new virtual hosts. Existing ones keep their queues. */
  setUsers({ users, virtualHosts }: Pick<BrokerOptions, 'users' | 'virtualHosts'>): void {
    this.options = { ...this.options, users, virtualHosts }
    this.users.configure(users)
    this.state.permissionsChanged()
    if (!this.#isServing) return
    for (const name of virtualHosts) this.state.host(name)
    this.#deleteShadowedUsers()
  }

  /**
   * A configured user replaces the stored one of its name, whose password would otherwise be valid again after a start without
   * that user. If the log refuses the change, the next leader or the next start repeats it.
   */
  #deleteShadowedUsers(): void {
    this.journal.barrier(() => {
      for (const user of this.users.shadowed()) {
        for (const change of this.state.accounts.changesToDelete(user, { keepPermissions: true }))
          this.changes.changeAccount(change, () => undefined)
        this.#world.warn?.(
          `the configured user '${user}' replaces the stored one, whose password and tags are deleted`,
        )
      }
    })
  }

  /** Returns a random, unique name. */
  uniqueName(prefix: string): string {
    return `${prefix}${this.replies.newToken()}`
  }

  /** Fires due timers, dispatches messages, sends confirms, and proposes the pending log entry. */
  tick(nowMs: number): void {
    this.nowMs = nowMs
    this.#isScheduled = false
    this.#deadLetters = 0
    if (!this.#isServing) this.#standBy()
    if (!this.#isServing || !this.holdsLease) return
    for (let due = this.#deadlines.take(nowMs); due; due = this.#deadlines.take(nowMs)) due.onTimer()
    // Queues that are woken during this loop, for example by dead letters, dispatch in the next tick.
    for (const queue of this.#queuesToDispatch()) if (!queue.isDeleted) queue.dispatch()
    const ending = this.#tickListeners
    this.#tickListeners = []
    for (const one of ending) one.tickEnded()
    this.#propose(nowMs)
    this.memory.trim()
    if (this.#deadlines.firstKey < Number.POSITIVE_INFINITY) this.#world.wakeAt(this.#deadlines.firstKey)
    if (this.#held.length > 0 && !this.isOverloaded) this.#releasePublishers()
  }

  atTickEnd(one: TickListener): void {
    this.#tickListeners.push(one)
    this.schedule()
  }

  /** Offers messages in the next tick to consumers whose shared limit has capacity again. */
  resume(group: ConsumerGroup): void {
    this.#resumed.add(group)
    this.schedule()
  }

  /** Calls `done` after the queue has dispatched its new messages and dropped those beyond its length limit. */
  afterDispatch(queue: Queue, done: () => void): void {
    const tickEnded = (): void => {
      if (queue.isOverLimit) queue.whenHeadLoaded(() => this.afterDispatch(queue, done))
      else done()
    }
    this.atTickEnd({ tickEnded })
  }

  schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#world.soon()
  }

  /** Whether a resource alarm is in effect, during which no message is accepted. */
  get hasAlarm(): boolean {
    return this.#alarm !== undefined
  }

  /** True if publishers must be paused because the disk or memory cannot keep up. */
  get isOverloaded(): boolean {
    if (this.#alarm !== undefined || this.memory.isExhausted) return true
    return this.journal.waitingBytes > this.options.publishBufferBytes
  }

  /** Registers a paused publisher, to be released when the broker is no longer overloaded. */
  holdPublisher(publisher: HeldPublisher): void {
    this.#held.push(publisher)
    const reason = this.#alarm ?? (this.memory.isExhausted ? 'low on memory' : undefined)
    if (reason !== undefined) publisher.blocked(reason)
  }

  /** Raises a resource alarm, or clears it if `reason` is undefined. */
  setAlarm(reason: string | undefined): void {
    if (this.#alarm === reason) return
    this.#alarm = reason
    if (reason === undefined) this.schedule()
    else for (const publisher of this.#held) publisher.blocked(reason)
  }

  /** Adds the message at `start` to the queues. Returns true if it goes through the log for any of them. */
  enqueue(queues: readonly Queue[], bytes: Uint8Array, start: number): boolean {
    const length = messageBytes(bytes, start)
    const sharing = sharingFor(length, queues.length)
    let logged = 0
    for (const queue of queues) {
      if (queue.isLogged) logged++
      else queue.append(bytes, start, start + length, this.nowMs, sharing)
    }
    if (logged === 0) return false
    this.journal.publish(
      logged === queues.length ? queues : queues.filter((one) => one.isLogged),
      bytes,
      start,
    )
    this.schedule()
    return true
  }

  // QueueContext

  wake(queue: Queue): void {
    if (queue.isAwake) return
    queue.isAwake = true
    this.#awake.push(queue)
    this.schedule()
  }

  setTimer(subject: TimerTarget, ms: number): void {
    const next = this.#deadlines.firstKey
    this.#deadlines.set(subject, ms)
    if (ms < next) this.#world.wakeAt(ms)
  }

  logSettled(queue: Queue, level: number, first: number, count: number, why: Removal): void {
    this.journal.settle(queue, level, first, count, why)
    this.schedule()
  }

  logRequeued(queue: Queue, level: number, sequence: number, times: number): void {
    this.journal.requeued(queue, level, sequence, times)
    this.schedule()
  }

  get isAtDeadLetterLimit(): boolean {
    return this.#deadLetters > DEAD_LETTERS_PER_TICK
  }

  deadLetter(queue: Queue, why: Removal, bytes: Uint8Array, start: number): void {
    this.#deadLetters++
    const host = this.state.hosts.get(queue.virtualHost)
    const deadLetter = deadLetterOf(queue, why, bytes, start, this.nowMs)
    const exchange = host?.exchanges.get(deadLetter.exchange)
    if (host === undefined || exchange === undefined) return
    const { routingKey, headers, cycle, message } = deadLetter
    const reached: Queue[] = []
    for (const target of route(host, exchange, routingKey, message, () => headers, routesIn(headers))) {
      const isCycle = cycle.has(target.name) && host.queues.get(target.name) === target
      if (isCycle) this.#world.droppedFromCycle?.(queue, target)
      else if (queue.settings.deadLettersAtLeastOnce || !target.refuses(message, 0)) reached.push(target)
    }
    if (reached.length > 0) this.enqueue(reached, message, 0)
  }

  releaseDelayed(store: Queue, message: Uint8Array): void {
    const host = this.state.host(store.virtualHost)
    const { routingKey } = envelopeOf(message, 0)
    const headers = headersOf(message, 0)
    const queues = route(
      host,
      host.exchanges.get(store.name)!,
      routingKey,
      message,
      () => headers,
      routesIn(headers),
    )
    const full = queues.filter((queue) => queue.refuses(message, 0))
    const taking = queues.filter((queue) => !full.includes(queue))
    if (taking.length > 0) this.enqueue(taking, message, 0)
    for (const queue of full) queue.refuse(message)
  }

  abandoned(queue: Queue): void {
    this.changes.deleteQueue(queue, () => undefined)
  }

  /**
   * Clears the redelivered flags that a clean shutdown recorded, but only once `STARTED` is logged. Otherwise a start
   * after a crash of this process would trust the same, now stale, record. A replicated broker always logs it: a
   * snapshot drops the record, so other nodes may have one that this node lacks.
   */
  #logStart(isReplicated: boolean): void {
    const { undelivered } = this.state
    if (undelivered.length === 0 && !isReplicated) return
    this.journal.change(COMMAND.STARTED, new Uint8Array(0), (_batch, error) => {
      if (error === undefined)
        for (const { queue, level, first } of undelivered) queue.levels.markUndelivered(level, first)
    })
  }

  /** Proposes the open batch, unless it holds only acknowledgements that may still wait. */
  #propose(nowMs: number): void {
    const { journal } = this
    if (journal.mayWait) {
      if (this.#delayed.batch !== journal.batch) this.#delayed = { batch: journal.batch, sinceMs: nowMs }
      const { sinceMs } = this.#delayed
      const dueMs = sinceMs + (this.#world.ackDelayMs ?? 0)
      // The wall clock may have been set back.
      if (sinceMs <= nowMs && nowMs < dueMs) {
        this.#world.wakeAt(dueMs)
        return
      }
    }
    journal.flush()
  }

  /** The tick of a broker that does not serve: it keeps the applied messages within the memory budget. */
  #standBy(): void {
    const { memory } = this
    this.#takeAwake()
    memory.trim()
  }

  #releasePublishers(): void {
    const held = this.#held
    this.#held = []
    for (const publisher of held) publisher.released()
  }

  /** The first queue may use up a shared limit, so the queues of the least recently served consumers come first. */
  #queuesToDispatch(): Iterable<Queue> {
    const awake = this.#takeAwake()
    if (this.#resumed.size === 0) return awake
    const waiting = [...this.#resumed]
      .flatMap(({ consumers }) => [...consumers.values()])
      .filter(({ queue }) => queue.messageCount > 0)
      .sort((a, b) => a.lastDelivery - b.lastDelivery)
    this.#resumed.clear()
    return new Set([...waiting.map(({ queue }) => queue), ...awake])
  }

  #takeAwake(): Queue[] {
    const awake = this.#awake
    if (awake.length === 0) return awake
    this.#awake = []
    for (const queue of awake) queue.isAwake = false
    return awake
  }
}
