import { randomUUID } from 'node:crypto'
import { invalidOption, withReloadAdvice, withTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { warnOfUnfinishedWork } from '../../platform/telemetry/index.ts'
import {
  parentToWake,
  pendingChildren,
  pendingDeadlineOf,
  type Run,
  type RunRecord,
  runLabel,
  type WorkerWorld,
} from '../core/index.ts'
import type { Notifier } from '../notifier.ts'
import type { Settings } from '../options.ts'
import type { Spans } from '../spans.ts'
import { withDeadline } from '../store/database.ts'
import type { Version } from '../store/queues.ts'
import type { RunStore } from '../store/run-store.ts'
import { unfinishedQueueOf } from '../store/table.ts'
import type { WorkerConnection } from '../store/worker-connection.ts'
import type { AttemptTools } from './attempts.ts'
import { ON_ABORT } from './operations.ts'
import { Poller } from './poller.ts'
import { Preparation } from './preparation.ts'
import { RunWriter } from './run-writer.ts'
import type { Definition } from './running-function.ts'
import { isLimited, isOutranked, notePriority, roomOf, type Share, shareKeyOf, shareOf } from './share.ts'
import { Slots } from './slots.ts'
import { firstAttemptMs } from './statements.ts'
import { Steps } from './steps.ts'
import { Transactions } from './transactions.ts'
import { WakeUps } from './wake-ups.ts'

export interface WorkerOptions extends Settings {
  readonly connection: WorkerConnection | undefined
  readonly notifier: Notifier | undefined
  readonly spans: Spans | undefined
  readonly isTesting: boolean
  /** Called when an execution has released its run and its slot. `thrown` is the value that its function has thrown. */
  onReleased(claimed: Run, released: Run, thrown: unknown): void
}

/** Time after the drain for returning the leases of rolled-back transactions, in ms. */
const RELEASE_MS = 3_000
/**
 * Time after which a run leaves its slot to a definition that has fewer slots, and to any other, in ms. Each
 * change costs a replay.
 */
const UNEQUAL_SLICE_MS = 1_000
const SLICE_MS = 10_000
/** Operations that a run also gets before it waits behind the whole backlog of its own definition. */
const SLICE_OPERATIONS = 10

/** Executes the runs of this process's definitions. It connects the poller and the slots to the starts and changes of the process. */
export class Worker {
  readonly poller: Poller
  readonly #store: RunStore
  readonly #options: WorkerOptions
  readonly #tools: AttemptTools
  readonly #world: WorkerWorld & { isStopping: boolean }
  /** By `shareKeyOf`, in the order of their last claims. */
  readonly #shares = new Map<string, Share>()
  readonly #slots: Slots
  readonly #wakeUps: WakeUps
  readonly #preparation: Preparation

  constructor(client: object, store: RunStore, options: WorkerOptions) {
    const { leaseMs, spans, isTesting } = options
    this.#store = store
    this.#options = options
    this.#tools = {
      store,
      spans,
      leaseMs,
      ownStore: options.connection?.store,
      writer: new RunWriter(store, firstAttemptMs(leaseMs, options.connection !== undefined)),
      steps: new Steps(),
      transactions: new Transactions(client, store, leaseMs),
    }
    this.#world = {
      workerId: randomUUID(),
      leaseMs,
      onAbortMs: ON_ABORT.timeoutMs,
      isTesting,
      isStopping: false,
      onAbortOf: (workflow) => this.onAbortOf(workflow),
      requeueAtMs: (run, heldMs, operations) => this.#requeueAtMs(run, heldMs, operations),
      nowMs: () => store.clock.nowMs(),
      token: randomUUID,
      jitter: Math.random,
    }
    this.#preparation = new Preparation(store.database, () => this.poller.pollWithin(0))
    this.#slots = new Slots(options.concurrency, this.#world, this.#tools, {
      onBegun: (share) => this.#onBegun(share),
      onEnded: (share, claimed, released) => {
        if (!released?.record.place) this.#preparation.freed(claimed)
        if (isLimited(share) || claimed.record.place) this.poller.pollWithin(0)
      },
      onReleased: (claimed, released, thrown) => {
        this.noteDue(released)
        options.onReleased(claimed, released, thrown)
      },
      onFree: () => this.poller.onFreeSlot(),
    })
    const parts = {
      world: this.#world,
      tools: this.#tools,
      slots: this.#slots,
      preparation: this.#preparation,
    }
    this.poller = new Poller(parts, this.#shares, options)
    this.#wakeUps = new WakeUps({
      findDue: (shares, signal) => this.poller.findDue(shares, signal),
      onDue: (share, queue) => this.poller.onDue(share, queue),
    })
    options.connection?.onNotification((payload) => this.#wakeUps.notified(payload))
  }

  /** Number of executions that have begun. */
  get executions(): number {
    return this.#slots.executions
  }

  /** Number of slots in use. */
  get running(): number {
    return this.#slots.running
  }

  /** The runs that this process is executing. */
  get executing(): readonly Run[] {
    return this.#slots.drivers.map(({ claimed }) => claimed)
  }

  /** A read-only server, the failure of the last poll or admission, or that of a write that is being retried. */
  get problem(): unknown {
    const failing = this.#slots.drivers.find(({ problem }) => problem !== undefined)
    return this.poller.problem ?? this.#preparation.problem ?? failing?.problem
  }

  get isIdle(): boolean {
    return this.#slots.isIdle
  }

  define(where: string, definition: Definition): void {
    if (this.#shares.has(shareKeyOf(definition)))
      throw invalidOption(
        where,
        'version',
        definition.version,
        withReloadAdvice('one that is not defined yet for this name'),
      )
    const share = shareOf(definition)
    this.#shares.set(shareKeyOf(definition), share)
    this.#wakeUps.define(share)
    this.#preparation.define(definition)
    this.poller.pollWithin(0)
  }

  /** Claims no run until `resume`. */
  pause(): void {
    this.poller.isPaused = true
  }

  resume(): void {
    this.poller.isPaused = false
    this.poller.pollWithin(0)
  }

  /** The field `onAbort` of a new run. */
  onAbortOf(workflow: Version): RunRecord['onAbort'] {
    const definition = this.#shares.get(shareKeyOf(workflow))?.definition
    if (definition === undefined) return 'unknown'
    return definition.onAbort && 'declared'
  }

  /** Inserts a new run. With a free slot, the same statement claims it. False if its id or its mutex is taken. */
  async start(
    run: Run,
    signal: AbortSignal,
    insert: 'insert' | 'insertUnlessLocked' = 'insert',
  ): Promise<boolean> {
    const hasSlot = this.#slots.free > 0 && this.poller.backlog.size === 0 && !this.poller.isReadOnly
    const share = this.#shares.get(shareKeyOf(run))

    // The backlog leaves out the runs that wait for their definition's limit, which a new run must not overtake.
    const { priority, delayedUntilMs } = run.record
    const mayBegin =
      share && !isLimited(share) && !isOutranked(share, priority) && delayedUntilMs === undefined
    const enqueue = async (): Promise<boolean> => {
      const isNew = await this.#store[insert](run, signal)
      if (isNew) this.noteDue(run)
      return isNew
    }
    if (!hasSlot || !this.poller.canClaim || !mayBegin) return enqueue()

    const claimed = { ...run, seq: undefined, owner: randomUUID(), dueMs: run.dueMs + this.#options.leaseMs }
    return this.#slots.reserve(share, 1, async () => {
      if (!share.isPolled) {
        await this.poller.findPriorities(share, signal)
        if (isOutranked(share, priority)) return enqueue()
      }

      const batched = insert === 'insert' ? await this.#tools.writer.insert(claimed) : undefined
      const isNew = batched ?? (await this.#store[insert](claimed, signal))
      if (isNew) this.#slots.execute(share, claimed)
      return isNew
    })
  }

  /** Polls in time for a row that this process has just written, or notifies the other workers. `isOneOfMany` does both. */
  noteDue(run: Run, isOneOfMany = false): void {
    const { owner, dueMs, record } = run
    const { notifier } = this.#options
    const relative = parentToWake(record) ?? pendingChildren(record)
    if (relative) {
      this.poller.pollWithin(0)
      notifier?.workflowDue(relative.name)
    }
    const untilDeadlineMs = (pendingDeadlineOf(record) ?? Number.POSITIVE_INFINITY) - this.#world.nowMs()
    if (untilDeadlineMs < this.#options.pollMs) this.poller.pollWithin(Math.max(0, untilDeadlineMs))
    if (owner !== undefined) this.#slots.ahead.replace(run)
    if (owner !== undefined || record.endedMs !== undefined) return

    const share = this.#shares.get(shareKeyOf(run))
    const delayMs = dueMs - this.#world.nowMs()
    if (delayMs <= 0 && (isOneOfMany || !this.#canBegin(share))) notifier?.runDue(run)
    if (share && delayMs <= 0) notePriority(share, record.priority)
    if (!share || roomOf(share) === 0) return
    if (delayMs <= 0 && this.#slots.free === 0) this.poller.joinBacklog(share, unfinishedQueueOf(run))
    else if (delayMs < this.#options.pollMs) this.poller.pollWithin(delayMs)
  }

  /** Polls more often for a while, because most ORMs do not report the commit of a transaction that has started a run. */
  expectCommit(run: Run, isOneOfMany = false): void {
    const share = this.#shares.get(shareKeyOf(run))
    if (share) notePriority(share, run.record.priority)
    this.poller.expectCommit()
    if (isOneOfMany || !this.#canBegin(share)) this.#options.notifier?.expectCommit(run)
  }

  /** Resolves when no run is being claimed or executed. */
  idle(): Promise<void> {
    return this.#slots.idle()
  }

  async close(drainTimeoutMs: number): Promise<void> {
    this.#world.isStopping = true
    this.#slots.ahead.giveBackAll()
    for (const driver of this.#slots.drivers) driver.requestStop()
    await Promise.all([
      this.poller.close(),
      this.#wakeUps.stop(),
      this.#preparation.stop(),
      withTimeout(nodeTimers, drainTimeoutMs, this.idle(), () => {}),
    ])

    for (const driver of this.#slots.drivers) {
      const text = `${runLabel(driver.claimed)} was still running ${drainTimeoutMs} ms after close(), so another process repeats its current work: raise drainTimeoutMs to let it finish`
      warnOfUnfinishedWork(text, 'FenbuWorkflow')
      driver.interrupt()
    }

    // The sweep of another worker passes on any place that this one cannot.
    const passing = withDeadline(
      'close',
      (signal) => this.#preparation.passOnPlaces(signal),
      RELEASE_MS,
    ).catch(() => {})
    await Promise.all([passing, withTimeout(nodeTimers, RELEASE_MS, this.idle(), () => {})])

    this.#slots.close()
    this.#tools.writer.close()
    this.#tools.transactions.close()
  }

  #onBegun(share: Share): void {
    const key = shareKeyOf(share.definition)
    this.#shares.delete(key)
    this.#shares.set(key, share)
    this.#wakeUps.active(share)
  }

  #canBegin(share: Share | undefined): boolean {
    return share !== undefined && this.poller.canClaim && this.#slots.free > 0 && roomOf(share) > 0
  }

  #requeueAtMs(run: Run, heldMs: number, operations: number): number | undefined {
    if (heldMs < UNEQUAL_SLICE_MS || this.#slots.free > 0 || this.poller.backlog.size === 0) return undefined
    const nowMs = this.#world.nowMs()
    if (isSliceOver(heldMs, operations)) return nowMs

    const own = this.#shares.get(shareKeyOf(run))
    const wantsSlot = (share: Share): boolean =>
      share !== own && (heldMs >= SLICE_MS || share.executing < (own?.executing ?? 0))
    if (![...this.poller.backlog].some(wantsSlot)) return undefined

    // A short run stays ahead of its own backlog. The whole journal counts here, because a long run that
    // other definitions keep interrupting would never use up a slice in one execution.
    const { journal } = run.record
    if (isSliceOver(nowMs - (journal[0]?.startedMs ?? nowMs), journal.length)) return nowMs
    return Math.min(own?.firstDueMs ?? nowMs, nowMs) - 1
  }
}

function isSliceOver(elapsedMs: number, operations: number): boolean {
  return elapsedMs >= SLICE_MS && operations >= SLICE_OPERATIONS
}
