import { runDetached } from '../../platform/async-context/index.ts'
import type { Waiter } from '../../platform/base/index.ts'
import { abortable, assert, BackgroundTask, type Timer, withTimeout } from '../../platform/base/index.ts'
import {
  type CommitWrite,
  type Coordinator,
  type CoordinatorOutput,
  type CoordinatorRecord,
  OPEN_TIMEOUT_REASON,
  parseTransactionId,
  RECOVERED,
  renewed,
  type TransactionEnd,
  type TransactionId,
  type TwoPhaseMessage,
  twoPhaseCommit,
  type Vote,
} from '../../protocols/atomic-commit/index.ts'
import type { NodeId, RequestId, WriteId } from '../../protocols/consensus/index.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import { IN_PROBLEM_LIST, RUN_TIMEOUT_MS, txError } from '../../sql/internal.ts'
import type { CoordinatorLease } from '../log/decision-log.ts'
import { Branch } from '../resource/branch.ts'
import type { LastAgent } from '../resource/last-agent.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import { DecisionWriter } from './decision-writer.ts'
import { LastAgentWriter } from './last-agent-writer.ts'
import { MarkerTracker, type Progress } from './marker-tracker.ts'

export interface CoordinatorOptions {
  readonly timeoutMs: number
  readonly commitTimeoutMs: number
  /** Interval of the lease renewals and of the compactions of commit markers, in ms. */
  readonly renewalMs: number
}

/** A transaction that this coordinator has begun. */
export interface Begun {
  readonly id: TransactionId
  readonly ended: Promise<TransactionEnd>
}

/** A transaction from its begin until its branches have ended, which can be later than its outcome. */
interface Open {
  /** By database. */
  readonly branches: Map<string, Branch>
  readonly end: (end: TransactionEnd) => void
  hasEnded: boolean
  /** The last agent: a database that is not prepared, and whose commit is the decision. Set when the commit starts. */
  agent: LastAgent | undefined
}

/** Interval of the checks for timeouts and for messages to resend, in ms. */
const TICK_MS = 100
const NO_WORK = new Uint8Array(0)
/** Longest wait for connections to be returned when the lease is released, in ms. */
const RELEASE_MS = 2_000

/**
 * Runs the two-phase commit state machine of `atomic-commit` under one coordinator lease. Each database stores its own
 * prepared branches. This class turns the state machine's messages into SQL statements, and their results into votes
 * and acknowledgements.
 *
 * A transaction with several branches commits in these steps:
 *
 * 1. `commit` gives the state machine the participants. It sends each a `prepare`, which `#send` executes on the branch.
 * 2. `#vote` feeds the results back. If no branch refuses, the state machine has `#persist` write the commit decision.
 * 3. Once that is durable, `#ended` reports the outcome, and `#send` commits each branch.
 * 4. `#acknowledge` feeds those results back. After the last one, the decision may leave the log.
 *
 * A transaction with one branch commits in one phase, and writes no decision.
 */
export class TransactionCoordinator {
  readonly name: string
  /** By database. */
  readonly markerTrackers: ReadonlyMap<string, MarkerTracker>
  readonly #lease: CoordinatorLease
  readonly #databases: ReadonlyMap<string, ResourceManager>
  readonly #world: TransactionWorld
  /** Time limit of one prepare, commit or rollback: as long as `run` waits for the outcome. */
  readonly #branchTimeoutMs: number
  readonly #machine: Coordinator<TwoPhaseMessage>
  readonly #writer: DecisionWriter
  readonly #agentWriter: LastAgentWriter
  #requests = new Map<RequestId, Waiter<Begun>>()
  #lastRequest = 0
  #lastBegun: TransactionId | undefined
  #isFenced = false
  #isReleased = false
  /** Undefined while there is no work, so that an idle process is not woken. */
  #nextTick: Timer | undefined
  #open = new Map<TransactionId, Open>()
  /** Branches of an earlier lease owner or of a lost connection, by transaction and database. */
  readonly #recovered = new Map<string, Branch>()
  readonly #renewal: BackgroundTask
  readonly #out: CoordinatorOutput<TwoPhaseMessage>

  /** `databases` supplies the connections for recovery. Branches of the application bring their own. */
  constructor(
    lease: CoordinatorLease,
    databases: ReadonlyMap<string, ResourceManager>,
    { timeoutMs, commitTimeoutMs, renewalMs }: CoordinatorOptions,
    world: TransactionWorld,
  ) {
    this.name = lease.name
    this.#lease = lease
    this.#databases = databases
    this.#world = world
    this.#branchTimeoutMs = 2 * commitTimeoutMs

    const withMarkers = [...databases.values()].filter(({ markers }) => markers)
    this.markerTrackers = new Map(
      withMarkers.map((each) => [
        each.name,
        new MarkerTracker(lease.name, each, () => this.#progressIn(each.name), renewalMs, world),
      ]),
    )

    this.#machine = twoPhaseCommit.coordinator({
      id: lease.name as NodeId,
      records: lease.records,
      options: { openTimeoutMs: timeoutMs, voteTimeoutMs: commitTimeoutMs },
    })
    this.#writer = new DecisionWriter(lease, world, (id, isAccepted) =>
      isAccepted ? this.#machine.step({ type: 'written', id }, this.#out) : this.#refused(id),
    )
    this.#agentWriter = new LastAgentWriter(commitTimeoutMs, world)

    this.#out = {
      persist: (write) => this.#persist(write),
      sendNow: (to, message) => void this.#send(to, message),
      sendAfter: (write, to, message) => {
        // The message waits until the decision is durable, in whichever of the two writers has that decision.
        const send = (): void => {
          if (!this.#isFenced) void this.#send(to, message)
        }
        if (!this.#agentWriter.after(message.transaction, send)) this.#writer.after(write, send)
      },
      begun: (request, id) => this.#takeRequest(request).resolve(this.#begun(id)),
      rejected: (request, reason) =>
        this.#takeRequest(request).reject(txError('TX_UNAVAILABLE', `no transaction was begun: ${reason}`)),
      outcome: (id, end) => this.#ended(id, withTimeLimit(end, timeoutMs)),
      dropped() {},
      trace() {},
    }

    // The renewals are paced by `gapMs` and not by `intervalMs`, so that a slow one does not delay the next. The backoff after
    // a failure is short enough for a retry before the lease expires.
    this.#renewal = new BackgroundTask(world, {
      run: (signal) => this.#renew(signal),
      timeoutMs: RUN_TIMEOUT_MS,
      intervalMs: 0,
      gapMs: renewalMs,
      backoffMs: renewalMs / 8,
      backoffMsMax: renewalMs / 2,
      reporter: IN_PROBLEM_LIST,
    })
    this.#renewal.schedule(renewalMs)
    this.#tick()
  }

  /** Another process has acquired the lease, so this coordinator can commit nothing more. */
  get isFenced(): boolean {
    return this.#isFenced
  }

  /** No transaction is in flight, and every database has acknowledged its commits. */
  get isFinished(): boolean {
    const { undecided, unacknowledged } = this.#machine.status()
    return undecided.length + unacknowledged.length + this.#open.size === 0
  }

  /** The reason why decisions cannot be written, if any. */
  get problem(): unknown {
    return this.#writer.problem ?? this.#renewal.problem ?? this.#lease.loss
  }

  /** Branches that still hold locks because their commit or rollback failed. They are retried. */
  get stuck(): readonly Branch[] {
    return [...this.#branches(), ...this.#recovered.values()].filter(({ isStuck }) => isStuck)
  }

  /** Transactions whose last agent commit has an unknown outcome, with the reason. Their databases are being polled. */
  get unanswered(): ReadonlyMap<TransactionId, unknown> {
    return this.#agentWriter.problems
  }

  /** Fails with `TX_UNAVAILABLE`. */
  begin(): Promise<Begun> {
    const request = ++this.#lastRequest as RequestId
    this.#scheduleTick()

    // These maps change with every transaction. Copying them now and then saves major garbage collections; see `renewed`.
    this.#requests = renewed(this.#requests, request)
    this.#open = renewed(this.#open, request)

    return new Promise((resolve, reject) => {
      this.#requests.set(request, { resolve, reject })
      this.#machine.step({ type: 'begin', request, nowMs: this.#nowMs }, this.#out)
    })
  }

  /** Adds a branch to a transaction. If the transaction has ended, the branch is rolled back. */
  enlist(id: TransactionId, database: string, branch: Branch): void {
    const open = this.#open.get(id)
    if (open?.hasEnded === false) open.branches.set(database, branch)
    else void branch.detach()
  }

  /** Starts the commit. If the log is failing, it aborts instead of holding prepared locks. */
  commit(id: TransactionId, pivot?: LastAgent): void {
    const open = this.#open.get(id)
    if (open) open.agent = pivot

    // The application has done the work of each branch already, so the protocol carries none.
    const nodes = [...(open?.branches.keys() ?? [])]
    const branches = nodes.map((node) => ({ node: node as NodeId, incarnation: 1, work: NO_WORK }))

    // A single branch needs no decision, and a pivot stores the decision in its own database.
    const needsLog = nodes.length > 1 && !pivot
    if (needsLog && this.problem !== undefined) this.abort(id, 'the decision log cannot be written')
    else this.#machine.step({ type: 'commit', transaction: id, branches, nowMs: this.#nowMs }, this.#out)
  }

  abort(id: TransactionId, reason?: string): void {
    this.#machine.step({ type: 'abort', transaction: id, reason }, this.#out)
  }

  /** Takes this coordinator's prepared branches in a database, and completes those whose transaction is decided. */
  recover(database: string, prepared: readonly TransactionId[]): void {
    const names = new Set(prepared.map((id) => branchKey(id, database)))
    // Branches that are no longer listed were completed elsewhere.
    for (const [name, branch] of this.#recovered)
      if (branch.database === database && !names.has(name)) void branch.detach()

    // The state machine answers as if the participant had asked for the outcome.
    for (const transaction of prepared)
      this.#receive(database, { type: 'inquire', transaction, incarnation: 1 })
  }

  /** Checks with the log that the lease is still owned, so that no other process has recovered its transactions. */
  confirmLease(): Promise<boolean> {
    return this.#lease.renew().catch(() => false)
  }

  /** Releases the connections and the lease. Unfinished transactions are left to the next owner. */
  async release(): Promise<void> {
    const { isFinished, isFenced } = this
    const trackers = [...this.markerTrackers.values()]

    this.#isReleased = true
    this.#nextTick?.cancel()
    void this.#renewal.stop()
    this.#agentWriter.close()
    const isWritten = await this.#writer.close()

    // The wait is bounded, because a database may not answer.
    const detached = Promise.all(this.#branches().map((branch) => branch.detach()))
    const finished = detached.then(() => Promise.all(trackers.map((tracker) => tracker.finish())))
    await withTimeout<unknown>(this.#world.timers, RELEASE_MS, finished, () => {})
    await Promise.all(trackers.map((tracker) => tracker.stop()))

    if (!isFenced) await this.#lease.release(isFinished && isWritten)
  }

  #scheduleTick(): void {
    if (this.#nextTick || this.#isReleased) return
    // A tick serves all transactions, so it must not run in the async context of one of them.
    this.#nextTick = runDetached(() => this.#world.timers.after(TICK_MS, () => this.#tick()))
  }

  #tick(): void {
    const nowMs = this.#nowMs
    this.#nextTick = undefined
    this.#machine.step({ type: 'tick', nowMs }, this.#out)
    for (const branch of [...this.#branches(), ...this.#recovered.values()])
      branch.enforceDeadline(nowMs, this.#branchTimeoutMs)
    if (!this.isFinished || this.#requests.size + this.#recovered.size > 0) this.#scheduleTick()
  }

  #takeRequest(request: RequestId): Waiter<Begun> {
    const waiter = this.#requests.get(request)!
    this.#requests.delete(request)
    return waiter
  }

  #begun(id: TransactionId): Begun {
    this.#lastBegun = id
    const ended = new Promise<TransactionEnd>((end) => {
      this.#open.set(id, { branches: new Map(), end, hasEnded: false, agent: undefined })
    })
    return { id, ended }
  }

  /** Renews the lease and flushes unforced records. The log's own timeout ends the call, and the epoch fences a late one. */
  async #renew(signal: AbortSignal): Promise<void> {
    if (await abortable(this.#lease.renew(), signal)) void this.#writer.flush()
    else this.#refused(RECOVERED)
  }

  #progressIn(database: string): Progress | undefined {
    const { epoch, undecided, isSuperseded } = this.#machine.status()
    // A fenced state machine has dropped its pending decisions. Until it learns of the fencing, its view stays valid.
    if (isSuperseded) return undefined
    const last = this.#lastBegun ? parseTransactionId(this.#lastBegun)! : { epoch, number: 0 }
    const decided = this.#machine.records().filter((record) => record.type === 'commit')
    const pending = decided.filter(({ participants }) => participants.includes(database as NodeId))
    return { last, pending: [...undecided, ...pending.map(({ transaction }) => transaction)] }
  }

  /** Writes a record of the state machine to the decision log, unless it is a decision that a last agent commits. */
  #persist(write: CommitWrite<CoordinatorRecord>): void {
    const record = write.records[0]!

    // An end record deletes the decision from the log. The decision of a pivot was never there.
    if (record.type === 'end' && this.#agentWriter.end(record.transaction)) return

    if (record.type === 'commit') {
      // A last agent that has voted read-only is not among the participants, and its branch has ended.
      const agent = this.#open.get(record.transaction)?.agent
      if (agent && record.participants.includes(agent.database as NodeId)) {
        this.#commitLastAgent(write.id, agent, record.transaction)
        return
      }
    }

    this.#writer.write(write)
  }

  /** Commits the last agent's branch together with the decision, and reports that as the result of the write `id`. */
  #commitLastAgent(id: WriteId, agent: LastAgent, transaction: TransactionId): void {
    const branch = this.#branch(transaction, agent.database as NodeId)
    void this.#agentWriter.write(agent, transaction, branch, (outcome) =>
      this.#machine.step({ type: outcome === 'committed' ? 'written' : outcome, id }, this.#out),
    )
  }

  /** Tells the state machine that the log has refused a write, because another process has acquired the lease. */
  #refused(id: WriteId): void {
    this.#machine.step({ type: 'refused', id }, this.#out)
    this.#isFenced = this.#machine.status().isSuperseded
  }

  get #nowMs(): number {
    return this.#world.clock.monotonicMs()
  }

  #receive(from: string, message: TwoPhaseMessage): void {
    this.#machine.step({ type: 'message', from: from as NodeId, nowMs: this.#nowMs, message }, this.#out)
  }

  /** Executes a message of the state machine in a database, and feeds the result back as that participant's reply. */
  #send(to: NodeId, message: TwoPhaseMessage): Promise<unknown> {
    const { transaction } = message

    // A last agent has committed already, and has neither a prepared branch nor a commit marker. A commit of its branch would
    // take that for a heuristic rollback, so the message is only acknowledged.
    if (message.type === 'commit' && this.#agentWriter.hasCommitted(transaction, to))
      return Promise.resolve().then(() => this.#acknowledge(to, transaction, true))

    const branch = this.#branch(transaction, to)
    if (message.type === 'abort') return branch.abort()
    if (message.type === 'commit')
      return branch.commit().then((isCommitted) => this.#onCommitResult(branch, transaction, isCommitted))

    assert(message.type === 'prepare', 'a coordinator sends prepare, commit or abort')
    if (message.participants.length > 1)
      return this.#prepare(transaction, branch).then((vote) => this.#vote(to, transaction, vote))

    // The only participant has nobody to agree with, so it commits at once.
    return branch.commitOnePhase().then((isCommitted) => this.#acknowledge(to, transaction, isCommitted))
  }

  /** Gets the vote of a branch. A last agent votes without preparing. */
  #prepare(id: TransactionId, branch: Branch): Promise<Vote | 'forgotten' | undefined> {
    const open = this.#open.get(id)
    const agent = open?.agent
    if (open === undefined || agent?.database !== branch.database) return branch.prepare()

    return branch.voteAsLastAgent(agent).then((vote) => {
      if (vote !== 'yes' || !agent.hasDeclined) return vote

      // The database cannot be the last agent after all. It is prepared like the others, and the log gets the decision.
      open.agent = undefined
      return branch.prepare()
    })
  }

  /** Feeds a vote to the state machine. `vote` is undefined for a repeated request, which the first one answers. */
  #vote(from: NodeId, transaction: TransactionId, vote: Vote | 'forgotten' | undefined): void {
    if (vote === 'yes') this.#receive(from, { type: vote, transaction, claim: 'durable' })
    else if (vote !== undefined) this.#receive(from, { type: vote, transaction })
  }

  /**
   * A heuristic rollback is not acknowledged: the decision stays in the log, and is resent until a commit marker
   * exists.
   */
  #onCommitResult({ database, isHeuristic }: Branch, transaction: TransactionId, isCommitted: boolean): void {
    const tracker = this.markerTrackers.get(database)
    if (isCommitted) tracker?.committed(transaction)
    else if (isHeuristic) tracker?.heuristic.add(transaction)
    this.#acknowledge(database as NodeId, transaction, isCommitted || undefined)
  }

  /** `isCommitted` is undefined while the outcome is unknown. The state machine then resends its message. */
  #acknowledge(from: NodeId, transaction: TransactionId, isCommitted: boolean | undefined): void {
    if (isCommitted) this.#receive(from, { type: 'acknowledge', transaction, claim: 'durable' })
    else if (isCommitted === false) this.#receive(from, { type: 'no', transaction })
  }

  #branches(): readonly Branch[] {
    return [...this.#open.values()].flatMap(({ branches }) => [...branches.values()])
  }

  /** The branch of a transaction in a database. One that this coordinator does not hold is recovered on a new connection. */
  #branch(id: TransactionId, node: NodeId): Branch {
    const known = this.#open.get(id)?.branches.get(node) ?? this.#recovered.get(branchKey(id, node))
    if (known !== undefined) return known

    const name = branchKey(id, node)
    const database = this.#databases.get(node)
    assert(database !== undefined, `${id} has a branch in ${node}, which the lease owner does not know`)
    const found = Branch.recovered(database, id)
    this.#recovered.set(name, found)
    this.#scheduleTick()
    void found.ended.then(() => this.#recovered.delete(name))
    return found
  }

  /** Reports the outcome of a transaction to its caller. Phase two may still be running. */
  #ended(id: TransactionId, end: TransactionEnd): void {
    const open = this.#open.get(id)
    if (open === undefined) return
    open.hasEnded = true

    const branches = [...open.branches.values()]
    for (const branch of branches) {
      if (end.type === 'committed') branch.deliverNotifications()
      else void branch.detach()
    }

    // The transaction stays in the map until its last branch has ended, because phase two finds the branches there.
    let unfinished = branches.length
    if (unfinished === 0) this.#open.delete(id)
    for (const { ended } of branches)
      void ended.then(() => {
        if (--unfinished === 0) this.#open.delete(id)
      })

    // The state machine takes a refused write for an abort. But an earlier attempt of that write may have stored the decision
    // and lost its reply, and then the next lease owner commits the transaction.
    const isUncertain =
      end.type === 'aborted' && (this.#writer.isUncertain(id) || this.#agentWriter.isUncertain(id))
    open.end(isUncertain ? { type: 'unknown', reason: end.reason } : end)
  }
}

function branchKey(transaction: TransactionId, database: string): string {
  return `${transaction}:${database}`
}

/** Adds the option `timeoutMs` to the reason of a timeout. The state machine does not know that option's name. */
function withTimeLimit(end: TransactionEnd, timeoutMs: number): TransactionEnd {
  if (end.type === 'committed' || end.reason !== OPEN_TIMEOUT_REASON) return end
  return { ...end, reason: `${end.reason} (its time limit, the option timeoutMs, is ${timeoutMs} ms)` }
}
