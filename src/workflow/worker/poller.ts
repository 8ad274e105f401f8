import { nextTick } from 'node:process'
import { setImmediate } from 'node:timers/promises'
import type { BackgroundTask } from '../../platform/base/index.ts'
import { nodeClock, nodeTimers } from '../../platform/host/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import { closeTask, PollDelay, WritableCheck } from '../../sql/internal.ts'
import type { WorkerWorld } from '../core/index.ts'
import type { Settings } from '../options.ts'
import type { ClaimSource, Due, RunStore, Work } from '../store/run-store.ts'
import type { WorkerConnection } from '../store/worker-connection.ts'
import { workflowTask } from '../tasks.ts'
import { type ClaimParts, Claims } from './claims.ts'
import type { Preparation } from './preparation.ts'
import { needsAdmission, notePriority, priorityOf, roomOf, type Share } from './share.ts'
import type { Slots } from './slots.ts'

/** Most runs that one statement claims for free slots. */
const CLAIMED_MAX = 100
/** Time after a poll in which the worker claims from a backlog without looking at the other queues, in ms. */
const BACKLOG_POLL_MS = 250

interface PollerOptions extends Settings {
  readonly connection: WorkerConnection | undefined
}

/** Finds the queues that have due runs, and decides when and for which definitions the worker claims. */
export class Poller {
  /** True while the worker is to claim no run. */
  isPaused = false
  readonly #store: RunStore
  readonly #options: PollerOptions
  readonly #world: WorkerWorld
  readonly #shares: ReadonlyMap<string, Share>
  readonly #slots: Slots
  readonly #claims: Claims
  readonly #preparation: Preparation
  readonly #poll: BackgroundTask
  readonly #delay: PollDelay
  readonly #writable: WritableCheck
  /** The definitions whose due runs may be waiting for a slot of the process. New runs then queue behind them. */
  #backlog = new Set<Share>()
  /** The queues that are known to have due runs, so that a claim needs no poll. Their definitions have no limits. */
  readonly #dueQueues = new Set<string>()
  /** True if the next run of the task is to claim from those queues. */
  #isClaimRequested = false
  /** The monotonic times of the last poll and of the next one. */
  #polledMs = Number.NEGATIVE_INFINITY
  #nextPollMs = Number.NEGATIVE_INFINITY

  constructor(parts: ClaimParts, shares: ReadonlyMap<string, Share>, options: PollerOptions) {
    const { store } = parts.tools
    this.#store = store
    this.#options = options
    this.#world = parts.world
    this.#shares = shares
    this.#slots = parts.slots
    this.#preparation = parts.preparation
    this.#claims = new Claims(parts, (delayMs) => this.pollWithin(delayMs))
    this.#delay = new PollDelay(options.pollMs)
    this.#writable = new WritableCheck(store.database.local, nodeClock, new TaskLog('workflow worker'))
    this.#poll = workflowTask('workflow poll', { run: (signal) => this.#claimOrPoll(signal) })
  }

  /** A read-only server, or the failure of the last poll. */
  get problem(): unknown {
    return this.#writable.problem ?? this.#poll.problem
  }

  get isReadOnly(): boolean {
    return Boolean(this.#writable.problem)
  }

  get backlog(): ReadonlySet<Share> {
    return this.#backlog
  }

  get canClaim(): boolean {
    if (this.isPaused || this.#world.isStopping) return false
    return this.#options.concurrency > 0 && this.#shares.size > 0
  }

  pollWithin(delayMs: number): void {
    if (!this.canClaim) return
    this.#nextPollMs = Math.min(this.#nextPollMs, nodeClock.monotonicMs() + delayMs)
    this.#poll.schedule(delayMs)
  }

  /** Polls more often for a while. */
  expectCommit(): void {
    if (this.#delay.stored()) this.pollWithin(this.#delay.ms)
  }

  /** Claims from the backlog for a slot that has become free. */
  onFreeSlot(): void {
    if (this.#backlog.size === 0) return
    if ([...this.#backlog].every((share) => this.#slots.worksAhead(share))) this.#requestClaim()
    else this.pollWithin(0)
  }

  /** Another process has made runs of a definition due. */
  onDue(share: Share, queue: string | undefined): void {
    if (queue !== undefined) notePriority(share, share.sources.get(queue)?.priority)
    if (roomOf(share) === 0) return
    if (this.#slots.free === 0) this.joinBacklog(share, queue)
    else if (queue === undefined || !this.#slots.worksAhead(share)) this.pollWithin(0)
    else {
      this.#dueQueues.add(queue)
      this.#requestClaim()
    }
  }

  /** The next free slot causes a poll, which finds the queue. A known backlog gets that queue, whose priority may be higher. */
  joinBacklog(share: Share, queue: string | undefined): void {
    if (!this.#backlog.has(share)) this.#polledMs = Number.NEGATIVE_INFINITY
    else if (queue !== undefined && this.#slots.worksAhead(share)) this.#dueQueues.add(queue)
    this.#backlog.add(share)
  }

  /** The quick poll. With a backlog, each free slot causes a claim anyway. */
  async findDue(shares: readonly Share[], signal: AbortSignal): Promise<readonly Due[]> {
    if (!this.canClaim || this.#backlog.size > 0) return []

    // The runs that wait for a limit are always due, and do not arrive from a starter.
    const queues = shares.flatMap(({ queues, sources }) =>
      queues.filter((queue) => sources.has(queue) && sources.get(queue)?.takes !== 'waiting'),
    )
    const versions = shares.map(({ definition }) => definition)
    return (await this.#store.findWork(queues, this.#claims.claimable(this.#world.nowMs()), signal, versions))
      .due
  }

  /** Notes the priorities of the due runs, for a start that comes before the first poll. */
  async findPriorities(share: Share, signal: AbortSignal): Promise<void> {
    const claimable = this.#claims.claimable(this.#world.nowMs())
    const { due } = await this.#store.findWork([], claimable, signal, [share.definition])
    for (const { queue } of due) notePriority(share, share.sources.get(queue)?.priority)
    share.isPolled = true
  }

  /** Claims due runs for the free slots. Resolves with the delay before the next poll. */
  async poll(signal: AbortSignal): Promise<number> {
    if (this.canClaim && this.#writable.isDue) await this.#writable.run(this.#store.database.table, signal)
    if (this.#writable.problem) this.#options.connection?.check()

    this.#delay.polled()
    const polled = [...this.#shares.values()]
    for (const share of polled) {
      share.polledPriority = Math.max(share.polledPriority, share.notedPriority)
      share.notedPriority = Number.NEGATIVE_INFINITY
    }

    const pollAtMs = this.#world.nowMs() + this.#delay.ms
    const work = await this.#findWork(this.#world.nowMs() + this.#options.pollMs, signal)
    if (work === undefined) return this.#delay.ms
    this.#claims.grace?.answered(this.#world.nowMs())

    this.#preparation.polled(work)
    const nowMs = this.#world.nowMs()
    const found = this.#claimableOf(work.due)
    for (const share of this.#shares.values()) {
      share.firstDueMs = found.find(({ queue }) => share.sources.has(queue))?.dueMs
      const waiting = work.due.find(({ queue }) => share.sources.get(queue)?.takes === 'waiting')
      share.waitingSinceMs = waiting?.dueMs
      share.admittedPriority = 0 - (waiting?.firstRank ?? 0)
    }
    const dueQueues = new Set(found.filter(({ dueMs }) => dueMs <= nowMs).map(({ queue }) => queue))

    const hasClaimed = await this.#claimShares([...dueQueues], signal)
    for (const share of polled) {
      share.polledPriority = Number.NEGATIVE_INFINITY
      share.isPolled = true
    }

    // The next poll finds the times of the following runs. If the rows were locked instead, it must not come at once.
    if (hasClaimed && this.#backlog.size === 0) return 0

    const times = [pollAtMs, work.deadlineMs, ...found.map(({ dueMs }) => dueMs)]
    const nextMs = Math.min(...times.filter((timeMs) => timeMs > nowMs || timeMs === pollAtMs))
    return Math.min(this.#delay.ms, Math.max(0, nextMs - this.#world.nowMs()))
  }

  /** For `fenbu/testing`, where skipped time would look like an outage of the database. */
  takeOverWithoutGrace(): void {
    this.#claims.grace = undefined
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

  close(): Promise<void> {
    return closeTask(nodeTimers, this.#poll)
  }

  /** Claims from `#dueQueues` once the executions that end together have freed their slots, and before their writes are sent. */
  #requestClaim(): void {
    if (this.#isClaimRequested || !this.canClaim) return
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
      const slots = Math.min(Math.ceil(this.#slots.free / (ordered.length - index)), CLAIMED_MAX)
      const { claimed, left } = await this.#claimSources(share, sourcesOf(share, dueQueues), slots, signal)
      hasClaimed ||= claimed > 0
      if (claimed < slots || roomOf(share) === 0) continue

      backlog.add(share)
      if (this.#slots.worksAhead(share)) for (const { queue } of left) this.#dueQueues.add(queue)
    }

    // An execution that has ended meanwhile has not seen the backlog.
    this.#backlog = backlog
    this.#slots.fill()
    return hasClaimed
  }

  /** Fills the slots from one source after another. `left` has those that may have further due runs. */
  async #claimSources(
    share: Share,
    sources: readonly ClaimSource[],
    slots: number,
    signal: AbortSignal,
  ): Promise<{ readonly claimed: number; readonly left: readonly ClaimSource[] }> {
    const left: ClaimSource[] = []
    let claimed = 0
    for (const source of sources) {
      if (this.canClaim && !this.#writable.problem)
        claimed += await this.#claims.claim(share, source, slots - claimed, signal)
      if (claimed >= slots) left.push(source)
    }
    return { claimed, left }
  }

  /** While one queue has a backlog of short runs, the database claims the next ones during the execution of the last. */
  async #claimAheadOfBacklog(signal: AbortSignal): Promise<void> {
    const [share] = this.#backlog
    const [queue = ''] = this.#dueQueues
    const source = share?.sources.get(queue)
    if (share === undefined || source === undefined || this.#slots.ahead.size === 0) return

    this.#slots.isClaimingAhead = true
    try {
      for (;;) {
        const ahead = this.#slots.ahead.allowanceOf(share)
        const isAlone = this.#backlog.size === 1 && this.#dueQueues.size === 1
        const hasRoom = ahead > 0 && this.#slots.ahead.size <= ahead && this.#slots.ahead.claims <= 1
        if (!this.canClaim || !isAlone || !hasRoom || this.#isPollDue) return

        // The runs of the last claim begin once the statement has left, which they would otherwise delay.
        const [runs] = await Promise.all([
          this.#claims.send(source, 0, ahead, signal),
          setImmediate().then(() => this.#slots.fill()),
        ])
        this.#slots.keepWaiting(share, runs)
        if (runs.length < ahead) return
      }
    } finally {
      this.#slots.isClaimingAhead = false
      this.#slots.fill()
    }
  }

  async #findWork(dueByMs: number, signal: AbortSignal): Promise<Work | undefined> {
    if (!this.canClaim) return undefined
    const shares = [...this.#shares.values()]
    const queues = shares.flatMap((share) => share.queues)
    const versions = shares.map(({ definition }) => ({
      name: definition.name,
      version: definition.version,
      isAdmitted: needsAdmission(definition),
    }))
    return this.#store.findWork(queues, this.#claims.claimable(dueByMs), signal, versions)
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
}

/** The sources of a definition among the due queues, the highest priority first. */
function sourcesOf(share: Share, dueQueues: readonly string[]): readonly ClaimSource[] {
  const sources = dueQueues.flatMap((queue) => share.sources.get(queue) ?? [])
  return sources.sort((a, b) => priorityOf(share, b) - priorityOf(share, a))
}
