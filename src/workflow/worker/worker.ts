import { randomUUID } from 'node:crypto'
import { nextTick } from 'node:process'
import { setImmediate } from 'node:timers/promises'
import { runDetached } from '../../platform/async-context/index.ts'
import {
  abortable,
  type BackgroundTask,
  describeError,
  invalidOption,
  withReloadAdvice,
  withTimeout,
} from '../../platform/base/index.ts'
import { nodeClock, nodeTimers } from '../../platform/engines/index.ts'
import { closeTask, PollDelay, WritableCheck } from '../../platform/sql/internal.ts'
import { TaskLog, warn, warnOfUnfinishedWork } from '../../platform/telemetry/index.ts'
import {
  type Defect,
  nextLimitOf,
  parentToWake,
  pendingChildren,
  pendingDeadlineOf,
  type Run,
  type RunKey,
  type RunRecord,
  readmitted,
  runLabel,
  TakeoverGrace,
  type WorkerWorld,
  withOnAbort,
} from '../core/index.ts'
import type { Notifier } from '../notifier.ts'
import type { Settings } from '../options.ts'
import type { Spans } from '../spans.ts'
import { changeAll } from '../store/bulk-changes.ts'
import { withDeadline } from '../store/database.ts'
import type { Version } from '../store/queues.ts'
import { takePermits } from '../store/rates.ts'
import type { Claimable, ClaimSource, Due, RunStore, Work } from '../store/run-store.ts'
import { type RunRow, runOf } from '../store/table.ts'
import type { WorkerConnection } from '../store/worker-connection.ts'
import { workflowTask } from '../tasks.ts'
import type { AttemptTools } from './attempts.ts'
import { ClaimsAhead, SHORT_MS } from './claims-ahead.ts'
import { Driver } from './driver.ts'
import { keyOfRun } from './keys.ts'
import { ON_ABORT } from './operations.ts'
import { Preparation } from './preparation.ts'
import { RunWriter } from './run-writer.ts'
import type { Definition } from './running-function.ts'
import { isLimited, roomOf, type Share, shareKeyOf, shareOf } from './share.ts'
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
/** Most runs that one statement claims for free slots. */
const CLAIMED_MAX = 100
/** Most executions that wait for their last write without a slot. */
const ENDING_MAX = 512
/** Time after a poll in which the worker claims from a backlog without looking at the other queues, in ms. */
const BACKLOG_POLL_MS = 250

/** Finds and claims the due runs of this process's definitions, and executes up to `concurrency` of them at once. */
export class Worker {
  /** Number of executions that have begun. */
  executions = 0
  readonly #store: RunStore
  readonly #options: WorkerOptions
  readonly #tools: AttemptTools
  readonly #world: WorkerWorld & { isStopping: boolean }
  /** By `shareKeyOf`, in the order of their last claims. */
  readonly #shares = new Map<string, Share>()
  readonly #drivers = new Set<Driver>()
  /** The drivers that have a slot. The others only write the end or the return of their runs. */
  readonly #running = new Set<Driver>()
  readonly #ahead: ClaimsAhead
  readonly #wakeUps: WakeUps
  readonly #preparation: Preparation
  readonly #poll: BackgroundTask
  readonly #delay: PollDelay
  readonly #writable: WritableCheck
  readonly #idleListeners: (() => void)[] = []
  /** Slots of the claims and inserts in flight. */
  #reserved = 0
  /** The definitions whose due runs may be waiting for a slot of the process. New runs then queue behind them. */
  #backlog = new Set<Share>()
  /** The queues that are known to have due runs, so that a claim needs no poll. Their definitions have no limits. */
  readonly #dueQueues = new Set<string>()
  /** True if the next run of the task is to claim from those queues. */
  #isClaimRequested = false
  #isClaimingAhead = false
  /** The monotonic times of the last poll and of the next one. */
  #polledMs = Number.NEGATIVE_INFINITY
  #nextPollMs = Number.NEGATIVE_INFINITY
  #grace: TakeoverGrace | undefined
  #isPaused = false
  #isClosed = false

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
    this.#preparation = new Preparation(store.database, () => this.#pollWithin(0))
    this.#grace = new TakeoverGrace(leaseMs, store.clock.nowMs())
    this.#delay = new PollDelay(options.pollMs)
    this.#writable = new WritableCheck(store.database.local, nodeClock, new TaskLog('workflow worker'))
    this.#poll = workflowTask('workflow poll', { run: (signal) => this.#claimOrPoll(signal) })
    this.#ahead = new ClaimsAhead((share, run, dueMs) => this.#giveBack(share, run, dueMs))
    this.#wakeUps = new WakeUps({
      findDue: (queues, signal) => this.#findDue(queues, signal),
      onDue: (share, queue) => this.#onDue(share, queue),
    })
    options.connection?.onNotification((payload) => this.#wakeUps.notified(payload))
  }

  /** Number of slots in use. */
  get running(): number {
    return this.#running.size
  }

  /** The runs that this process is executing. */
  get executing(): readonly Run[] {
    return [...this.#drivers].map(({ claimed }) => claimed)
  }

  /** A read-only server, the failure of the last poll or admission, or that of a write that is being retried. */
  get problem(): unknown {
    const failing = [...this.#drivers].find(({ problem }) => problem !== undefined)
    return this.#writable.problem ?? this.#poll.problem ?? this.#preparation.problem ?? failing?.problem
  }

  get isIdle(): boolean {
    return this.#drivers.size + this.#reserved + this.#ahead.size === 0 && !this.#isClaimingAhead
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
    this.#pollWithin(0)
  }

  /** Claims no run until `resume`. */
  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#pollWithin(0)
  }

  /** For `fenbu/testing`, where skipped time would look like an outage of the database. */
  takeOverWithoutGrace(): void {
    this.#grace = undefined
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
    const hasSlot = this.#freeSlots > 0 && this.#backlog.size === 0 && !this.#writable.problem
    const share = this.#shares.get(shareKeyOf(run))

    // The backlog leaves out the runs that wait for their definition's limit, which a new run must not overtake.
    if (!hasSlot || !this.#canClaim || share === undefined || isLimited(share)) {
      const isNew = await this.#store[insert](run, signal)
      if (isNew) this.noteDue(run)
      return isNew
    }

    const claimed = { ...run, seq: undefined, owner: randomUUID(), dueMs: run.dueMs + this.#options.leaseMs }
    return this.#withSlots(share, 1, async () => {
      const batched = insert === 'insert' ? await this.#tools.writer.insert(claimed) : undefined
      const isNew = batched ?? (await this.#store[insert](claimed, signal))
      if (isNew) this.#execute(share, claimed)
      return isNew
    })
  }

  /** Polls in time for a row that this process has just written, or notifies the other workers. `isOneOfMany` does both. */
  noteDue(run: Run, isOneOfMany = false): void {
    const { owner, dueMs, record } = run
    const { notifier } = this.#options
    const relative = parentToWake(record) ?? pendingChildren(record)
    if (relative) {
      this.#pollWithin(0)
      notifier?.workflowDue(relative.name)
    }
    const untilDeadlineMs = (pendingDeadlineOf(record) ?? Number.POSITIVE_INFINITY) - this.#world.nowMs()
    if (untilDeadlineMs < this.#options.pollMs) this.#pollWithin(Math.max(0, untilDeadlineMs))
    if (owner !== undefined) this.#ahead.replace(run)
    if (owner !== undefined || record.endedMs !== undefined) return

    const share = this.#shares.get(shareKeyOf(run))
    const delayMs = dueMs - this.#world.nowMs()
    if (delayMs <= 0 && (isOneOfMany || !this.#canBegin(share))) notifier?.runDue(run)
    if (!share || roomOf(share) === 0) return
    if (delayMs <= 0 && this.#freeSlots === 0) this.#joinBacklog(share)
    else if (delayMs < this.#options.pollMs) this.#pollWithin(delayMs)
  }

  /** Polls more often for a while, because most ORMs do not report the commit of a transaction that has started a run. */
  expectCommit(run: Run, isOneOfMany = false): void {
    if (this.#delay.stored()) this.#pollWithin(this.#delay.ms)
    if (isOneOfMany || !this.#canBegin(this.#shares.get(shareKeyOf(run))))
      this.#options.notifier?.expectCommit(run)
  }

  /** Claims due runs for the free slots. Resolves with the delay before the next poll. */
  async poll(signal: AbortSignal): Promise<number> {
    if (this.#canClaim && this.#writable.isDue) await this.#writable.run(this.#store.database.table, signal)
    if (this.#writable.problem) this.#options.connection?.check()

    this.#delay.polled()
    const pollAtMs = this.#world.nowMs() + this.#delay.ms
    const work = await this.#findWork(this.#world.nowMs() + this.#options.pollMs, signal)
    if (work === undefined) return this.#delay.ms
    this.#grace?.answered(this.#world.nowMs())

    this.#preparation.polled(work)
    const nowMs = this.#world.nowMs()
    const found = this.#claimableOf(work.due)
    for (const share of this.#shares.values()) {
      share.firstDueMs = found.find(({ queue }) => share.sources.has(queue))?.dueMs
      share.waitingSinceMs = work.due.find(
        ({ queue }) => share.sources.get(queue)?.takes === 'waiting',
      )?.dueMs
    }
    const dueQueues = new Set(found.filter(({ dueMs }) => dueMs <= nowMs).map(({ queue }) => queue))

    // The next poll finds the times of the following runs. If the rows were locked instead, it must not come at once.
    if ((await this.#claimShares([...dueQueues], signal)) && this.#backlog.size === 0) return 0

    const times = [pollAtMs, work.deadlineMs, ...found.map(({ dueMs }) => dueMs)]
    const nextMs = Math.min(...times.filter((timeMs) => timeMs > nowMs || timeMs === pollAtMs))
    return Math.min(this.#delay.ms, Math.max(0, nextMs - this.#world.nowMs()))
  }

  /** For `fenbu/testing`: does the work that a poll leaves to the background. */
  async prepare(signal: AbortSignal): Promise<void> {
    const work = await this.#findWork(this.#world.nowMs() + this.#options.pollMs, signal)
    if (work) await this.#preparation.advance(work, signal)
  }

  /** For `fenbu/testing`: the time from which a poll has work. It may leave out work after `dueByMs`. */
  async nextWorkMs(dueByMs: number, signal: AbortSignal): Promise<number> {
    const wasBusy = this.#preparation.isBusy
    const work = await this.#findWork(dueByMs, signal)
    if (work === undefined) return Number.POSITIVE_INFINITY
    if (wasBusy || this.#preparation.isBusy || this.#preparation.isDue(work)) return this.#world.nowMs()
    return Math.min(work.deadlineMs, this.#claimableOf(work.due)[0]?.dueMs ?? Number.POSITIVE_INFINITY)
  }

  /** Resolves when no run is being claimed or executed. */
  async idle(): Promise<void> {
    if (!this.isIdle) await new Promise<void>((resolve) => this.#idleListeners.push(resolve))
  }

  async close(drainTimeoutMs: number): Promise<void> {
    this.#world.isStopping = true
    this.#ahead.giveBackAll()
    for (const driver of this.#drivers) driver.requestStop()
    await Promise.all([
      closeTask(nodeTimers, this.#poll),
      this.#wakeUps.stop(),
      this.#preparation.stop(),
      withTimeout(nodeTimers, drainTimeoutMs, this.idle(), () => {}),
    ])

    for (const driver of this.#drivers) {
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

    this.#isClosed = true
    for (const driver of this.#drivers) driver.abandon()
    this.#tools.writer.close()
    this.#tools.transactions.close()
  }

  get #freeSlots(): number {
    return Math.max(0, this.#options.concurrency - this.#running.size - this.#reserved)
  }

  get #canClaim(): boolean {
    if (this.#isPaused || this.#world.isStopping) return false
    return this.#options.concurrency > 0 && this.#shares.size > 0
  }

  #pollWithin(delayMs: number): void {
    if (!this.#canClaim) return
    this.#nextPollMs = Math.min(this.#nextPollMs, nodeClock.monotonicMs() + delayMs)
    this.#poll.schedule(delayMs)
  }

  /** Claims from `#dueQueues` once the executions that end together have freed their slots, and before their writes are sent. */
  #requestClaim(): void {
    if (this.#isClaimRequested || !this.#canClaim) return
    this.#isClaimRequested = true
    nextTick(() => this.#poll.problem === undefined && this.#poll.wake())
  }

  get #isPollDue(): boolean {
    const backlogMs = this.#backlog.size > 0 ? this.#polledMs + BACKLOG_POLL_MS : Number.POSITIVE_INFINITY
    return nodeClock.monotonicMs() >= Math.min(this.#nextPollMs, backlogMs)
  }

  async #claimOrPoll(signal: AbortSignal): Promise<number> {
    const hasBacklog = this.#backlog.size > 0
    const needsPoll = !this.#isClaimRequested || this.#poll.problem !== undefined || this.#isPollDue
    this.#isClaimRequested = false

    let delayMs = Number.POSITIVE_INFINITY
    if (needsPoll) {
      this.#polledMs = nodeClock.monotonicMs()
      this.#nextPollMs = delayMs
      delayMs = await this.poll(signal)
    } else await this.#claimShares([...this.#dueQueues], signal)

    // A backlog has hidden the times of later runs from the last poll, and a run that arrives during a claim finds no free slot.
    const mayHaveMissed = (hasBacklog && !needsPoll) || this.#polledMs === Number.NEGATIVE_INFINITY
    if (mayHaveMissed && this.#backlog.size === 0) delayMs = 0
    this.#nextPollMs = Math.min(this.#nextPollMs, nodeClock.monotonicMs() + delayMs)

    await this.#claimAheadOfBacklog(signal)
    return Math.max(0, this.#nextPollMs - nodeClock.monotonicMs())
  }

  /** While one queue has a backlog of short runs, the database claims the next ones during the execution of the last. */
  async #claimAheadOfBacklog(signal: AbortSignal): Promise<void> {
    const [share] = this.#backlog
    const [queue = ''] = this.#dueQueues
    const source = share?.sources.get(queue)
    if (share === undefined || source === undefined || this.#ahead.size === 0) return

    this.#isClaimingAhead = true
    try {
      for (;;) {
        const ahead = this.#ahead.allowanceOf(share)
        const isAlone = this.#backlog.size === 1 && this.#dueQueues.size === 1
        const hasRoom = ahead > 0 && this.#ahead.size <= ahead && this.#ahead.claims <= 1
        if (!this.#canClaim || !isAlone || !hasRoom || this.#isPollDue) return

        // The runs of the last claim begin once the statement has left, which they would otherwise delay.
        const [runs] = await Promise.all([
          this.#sendClaim(source, 0, ahead, signal),
          setImmediate().then(() => this.#onSlotFreed()),
        ])
        this.#keepWaiting(share, runs)
        if (runs.length < ahead) return
      }
    } finally {
      this.#isClaimingAhead = false
      this.#onSlotFreed()
    }
  }

  /** Another process has made runs of a definition due. */
  #onDue(share: Share, queue: string | undefined): void {
    if (roomOf(share) === 0) return
    if (this.#freeSlots === 0) this.#joinBacklog(share)
    else if (queue === undefined || !this.#worksAhead(share)) this.#pollWithin(0)
    else {
      this.#dueQueues.add(queue)
      this.#requestClaim()
    }
  }

  /** The next free slot causes a poll, which finds the queue. */
  #joinBacklog(share: Share): void {
    if (!this.#backlog.has(share)) this.#polledMs = Number.NEGATIVE_INFINITY
    this.#backlog.add(share)
  }

  /** The quick poll. With a backlog, each free slot causes a claim anyway. */
  async #findDue(queues: readonly string[], signal: AbortSignal): Promise<readonly Due[]> {
    if (!this.#canClaim || this.#backlog.size > 0) return []
    return (await this.#store.findWork(queues, this.#claimable(this.#world.nowMs()), signal)).due
  }

  async #findWork(dueByMs: number, signal: AbortSignal): Promise<Work | undefined> {
    if (!this.#canClaim) return undefined
    const queues = [...this.#shares.values()].flatMap((share) => share.queues)
    return this.#store.findWork(queues, this.#claimable(dueByMs), signal)
  }

  /** The queues from which this worker claims, the earliest first. Waiting runs are due when their rate may permit one. */
  #claimableOf(found: readonly Due[]): readonly Due[] {
    const shares = [...this.#shares.values()]
    const nowMs = this.#world.nowMs()
    const claimable = found.flatMap(({ queue, dueMs }) => {
      const share = shares.find(({ sources }) => sources.has(queue))
      if (share === undefined) return []
      const isPaced = share.permittedMs > nowMs && share.sources.get(queue)?.takes === 'waiting'
      return { queue, dueMs: isPaced ? Math.max(dueMs, share.permittedMs) : dueMs }
    })
    return claimable.sort((a, b) => a.dueMs - b.dueMs)
  }

  #claimable(dueByMs: number): Claimable {
    // After a blocked event loop or a busy pool, this process must not take over what it is still executing.
    const expiring = [...this.#drivers].filter(({ leaseEndMs }) => leaseEndMs <= dueByMs)
    const expiredByMs = this.#grace?.expiredByMs(this.#world.nowMs())
    return { dueByMs, expiredByMs, except: expiring.map(({ claimed }) => claimed) }
  }

  #requeueAtMs(run: Run, heldMs: number, operations: number): number | undefined {
    if (heldMs < UNEQUAL_SLICE_MS || this.#freeSlots > 0 || this.#backlog.size === 0) return undefined
    const nowMs = this.#world.nowMs()
    if (isSliceOver(heldMs, operations)) return nowMs

    const own = this.#shares.get(shareKeyOf(run))
    const wantsSlot = (share: Share): boolean =>
      share !== own && (heldMs >= SLICE_MS || share.executing < (own?.executing ?? 0))
    if (![...this.#backlog].some(wantsSlot)) return undefined

    // A short run stays ahead of its own backlog. The whole journal counts here, because a long run that
    // other definitions keep interrupting would never use up a slice in one execution.
    const { journal } = run.record
    if (isSliceOver(nowMs - (journal[0]?.startedMs ?? nowMs), journal.length)) return nowMs
    return Math.min(own?.firstDueMs ?? nowMs, nowMs) - 1
  }

  /**
   * Divides the free slots among the definitions. It begins with those that have the fewest runs executing, and equal ones take turns, so
   * the backlog of one workflow does not hold up the runs and ticks of the others. True if it has claimed a run.
   */
  async #claimShares(dueQueues: readonly string[], signal: AbortSignal): Promise<boolean> {
    const ordered = [...this.#shares.values()]
      .filter((share) => roomOf(share) > 0 && dueQueues.some((queue) => share.sources.has(queue)))
      .sort((a, b) => a.executing - b.executing)

    for (const queue of dueQueues) this.#dueQueues.delete(queue)
    let hasClaimed = false
    const backlog = new Set<Share>()
    for (const [index, share] of ordered.entries()) {
      const slots = Math.min(Math.ceil(this.#freeSlots / (ordered.length - index)), CLAIMED_MAX)
      let claimed = 0
      const sources = sourcesOf(share, dueQueues)
      for (const source of sources) claimed += await this.#claim(share, source, slots - claimed, signal)
      hasClaimed ||= claimed > 0
      if (claimed < slots || roomOf(share) === 0) continue

      backlog.add(share)
      if (this.#worksAhead(share)) for (const { queue } of sources) this.#dueQueues.add(queue)
    }

    // An execution that has ended meanwhile has not seen the backlog.
    this.#backlog = backlog
    this.#onSlotFreed()
    return hasClaimed
  }

  /** Resolves with the number of runs that it has claimed. */
  async #claim(share: Share, source: ClaimSource, slots: number, signal: AbortSignal): Promise<number> {
    const limit = Math.min(slots, this.#freeSlots, roomOf(share))
    if (limit <= 0 || !this.#canClaim || this.#writable.problem) return 0

    const isWaiting = source.takes === 'waiting'
    if (isWaiting && !this.#preparation.mayClaimWaiting(source)) return 0

    return this.#withSlots(share, limit, async () => {
      const permitted = isWaiting ? await this.#takePermits(share, limit, signal) : limit
      if (permitted === 0) return 0

      const ahead = source.takes === 'due' && this.#worksAhead(share) ? this.#ahead.allowanceOf(share) : 0
      const runs = await this.#sendClaim(source, permitted, ahead, signal)
      const count = runs.length

      // A run that was taken over must not wait.
      if (count > limit) runs.sort((a, b) => Number(b.takeovers > 0) - Number(a.takeovers > 0))
      this.#keepWaiting(share, runs.splice(limit))

      const unadmitted: Run[] = []
      for (const run of runs) {
        const isMisplaced = isWaiting && this.#preparation.noteMisplaced(run)
        const admission = isMisplaced ? 'needed' : admissionOf(run, share.definition, isWaiting)
        if (admission === 'needed') unadmitted.push(run)
        else this.#execute(share, run, admission)
      }
      await this.#readmit(unadmitted, share.definition, signal)
      return count
    })
  }

  async #sendClaim(source: ClaimSource, limit: number, ahead: number, signal: AbortSignal): Promise<Run[]> {
    const { leaseMs } = this.#options
    const claim = { source, claimable: this.#claimable(this.#world.nowMs()), limit, ahead, leaseMs }
    const batched = await abortable(this.#tools.writer.claim(claim), signal)
    return inOrderOfStart(batched ?? (await this.#store.claim(claim, signal)))
  }

  #keepWaiting(share: Share, runs: readonly Run[]): void {
    if (runs.length > 0) this.#ahead.add(share, runs, Math.min(share.firstDueMs ?? 0, this.#world.nowMs()))
    if (this.#world.isStopping) this.#ahead.giveBackAll()
  }

  /** Returns claimed runs that must pass a limit first: restarted ones, those of a crashed plain job, or any after a deploy. */
  async #readmit(runs: readonly Run[], definition: Definition, signal: AbortSignal): Promise<void> {
    const change = (run: Run, nowMs: number): Run | undefined => {
      if (run.owner !== runs[0]?.owner) return undefined
      const record = this.#preparation.noteMisplaced(run) ? { ...run.record, place: undefined } : run.record
      const limit = nextLimitOf(record, definition)
      if (limit === undefined) return { ...run, owner: undefined, dueMs: nowMs }
      return readmitted(run, limit === 'perKey' ? { ...record, problem: undefined } : record, nowMs)
    }
    await changeAll(this.#store.database, runs, change, signal)
  }

  async #takePermits(share: Share, wanted: number, signal: AbortSignal): Promise<number> {
    const { name, perSecond } = share.definition
    if (perSecond === undefined) return wanted

    const { waitingSinceMs = this.#world.nowMs() } = share
    const { count, nextMs } = await takePermits(
      this.#store.database,
      name,
      perSecond,
      wanted,
      waitingSinceMs,
      signal,
    )
    share.permittedMs = nextMs
    if (count === 0) this.#pollWithin(Math.max(0, nextMs - this.#world.nowMs()))
    return count
  }

  async #withSlots<Result>(share: Share, slots: number, work: () => Promise<Result>): Promise<Result> {
    this.#reserved += slots
    share.reserved += slots
    try {
      return await work()
    } finally {
      this.#reserved -= slots
      share.reserved -= slots
      this.#onSlotFreed()
    }
  }

  #canBegin(share: Share | undefined): boolean {
    return share !== undefined && this.#canClaim && this.#freeSlots > 0 && roomOf(share) > 0
  }

  /** A limit counts a run from its claim to its last commit, and SQLite has no round trips to save. */
  #worksAhead(share: Share): boolean {
    return !isLimited(share) && this.#store.database.dialect !== 'sqlite'
  }

  #execute(share: Share, found: Run, defect?: Defect): void {
    if (this.#isClosed) return
    const claimed = withOnAbort(found, share.definition.onAbort !== undefined)
    const key = shareKeyOf(claimed)
    this.#shares.delete(key)
    this.#shares.set(key, share)

    const driver = new Driver(claimed, share.definition, this.#world, this.#tools, defect)
    const startedMs = nodeClock.monotonicMs()
    this.#running.add(driver)
    share.executing++
    this.executions++
    this.#wakeUps.active(share)

    const isShort = (): boolean => nodeClock.monotonicMs() - startedMs < SHORT_MS
    const leaveSlot = (): void => {
      if (!this.#running.delete(driver)) return
      share.executing--
      if (isShort()) this.#ahead.countShort(share)
    }
    const onEnding = (): void => {
      if (!this.#worksAhead(share) || !isShort() || this.#drivers.size - this.#running.size >= ENDING_MAX)
        return
      leaveSlot()
      this.#onSlotFreed()
    }

    const run = (): Promise<Run | undefined> => driver.run(onEnding)
    this.#drive(
      driver,
      () => this.#options.spans?.execution(claimed, run) ?? run(),
      (released) => {
        leaveSlot()
        if (!released?.record.place) this.#preparation.freed(claimed)
        if (isLimited(share) || claimed.record.place) this.#pollWithin(0)
      },
    )
  }

  #giveBack(share: Share, run: Run, dueMs: number): void {
    if (this.#isClosed) return
    const driver = new Driver(run, share.definition, this.#world, this.#tools)
    this.#drive(driver, () => driver.giveBack(dueMs))
  }

  #drive(driver: Driver, work: () => Promise<Run | undefined>, onEnd?: (released?: Run) => void): void {
    const { claimed } = driver
    this.#drivers.add(driver)
    runDetached(async () => {
      const released = await work().catch((error: unknown) => warnOfFailure(claimed, error))

      this.#drivers.delete(driver)
      onEnd?.(released)
      this.#onSlotFreed()
      if (released === undefined) return
      this.noteDue(released)
      this.#options.onReleased(claimed, released, driver.thrown)
    })
  }

  #onSlotFreed(): void {
    while (this.#freeSlots > 0 && this.#ahead.size > 0) this.#execute(...this.#ahead.take())

    if (this.#backlog.size > 0 && this.#freeSlots > 0) {
      if ([...this.#backlog].every((share) => this.#worksAhead(share))) this.#requestClaim()
      else this.#pollWithin(0)
    }
    if (this.isIdle) for (const listener of this.#idleListeners.splice(0)) listener()
  }
}

function isSliceOver(elapsedMs: number, operations: number): boolean {
  return elapsedMs >= SLICE_MS && operations >= SLICE_OPERATIONS
}

/** The sources of a definition among the due queues. Runs whose deadlines have passed go first. */
function sourcesOf({ sources }: Share, dueQueues: readonly string[]): readonly ClaimSource[] {
  const [expired] = sources.keys()
  const ordered = dueQueues.toSorted((a, b) => Number(b === expired) - Number(a === expired))
  return ordered.flatMap((queue) => sources.get(queue) ?? [])
}

/** Undefined if a claimed run may be executed. With a defect, its execution only makes it stuck. */
function admissionOf(run: Run, definition: Definition, hasPermit: boolean): 'needed' | Defect | undefined {
  const limit = nextLimitOf(run.record, definition)
  if (limit !== 'perKey' || definition.perKey === undefined) return limit && !hasPermit ? 'needed' : undefined
  const key = keyOfRun(run, definition.perKey)
  return typeof key === 'string' ? 'needed' : key
}

/** A claim returns its rows in any order. */
function inOrderOfStart(rows: readonly RunRow[]): Run[] {
  const runs: Run[] = []
  for (const row of rows) {
    try {
      runs.push(runOf(row))
    } catch (error) {
      warnOfFailure(row, error)
    }
  }
  const positionOf = ({ record }: Run): number => record.place?.seq ?? record.startedMs * 1_000
  return runs.sort((a, b) => positionOf(a) - positionOf(b) || (a.id < b.id ? -1 : 1))
}

/** One damaged row must not affect other runs. It is claimed and reported again whenever its lease expires. */
function warnOfFailure(key: RunKey, error: unknown): undefined {
  warn(`${runLabel(key)} cannot be executed: ${describeError(error)}`, { type: 'FenbuWorkflow' })
  return undefined
}
