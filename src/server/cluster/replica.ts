import {
  type AsyncClosable,
  assert,
  type Clock,
  errorMessage,
  type FenbuError,
  type Timer,
  type Timers,
} from '../../platform/base/index.ts'
import type {
  Entry,
  Instant,
  LogIndex,
  LogInput,
  LogOutput,
  LogStatus,
  LogWrite,
  Member,
  Message,
  NodeId,
  ProposalEnd,
  RecoveredState,
  ReplicatedLog,
  ReplicatedStateMachine,
  RequestId,
  SnapshotPosition,
} from '../../protocols/consensus/index.ts'
import { encodeMembers } from '../../protocols/consensus/index.ts'
import type { LogStream, WriteAheadLog } from '../storage/index.ts'
import type { OpenSnapshot, SnapshotStore } from '../storage/internal.ts'
import { AppliedIndex } from './applied-index.ts'
import { decodeEntry, entryBytes } from './entry-codec.ts'
import { type ClusterErrorCode, clusterError } from './errors.ts'
import type {
  ArrivedSnapshot,
  GroupPeers,
  LeaderCommand,
  LeaderRequest,
  ReplicaPeers,
  SnapshotImporter,
} from './group-peers.ts'
import { journalOf, LogWriter } from './log-writer.ts'
import { type ProposalListener, Proposals } from './proposals.ts'
import { recoverGroup } from './recovery.ts'
import { type ReplicaOptions, resolveReplicaOptions } from './replica-options.ts'
import { SnapshotInstaller } from './snapshot-installer.ts'
import { Snapshotter } from './snapshotter.ts'
import { Withdrawal } from './withdrawal.ts'

/** Bytes read from the log at a time, small enough that a replay does not block the event loop for long. */
const READ_BYTES = 256 * 1024
/** Time for which a reader waits for this node to apply an entry that the reader saw on another node. */
const LAG_MS_MAX = 1_000

export interface ReplicaSetup<Output> {
  readonly world: { readonly clock: Clock; readonly timers: Timers }
  readonly wal: WriteAheadLog
  /** Name of the stream in `wal` that holds the entries, and of the group among its peers. */
  readonly stream: string
  readonly snapshots: SnapshotStore
  /** Creates the log from the recovered state: `(recovered) => new LocalLog(nodeId, recovered)`. */
  readonly createLog: (recovered: RecoveredState) => ReplicatedLog
  readonly machine: ReplicatedStateMachine<Output>
  /** Passed to every `apply`. */
  readonly output: Output
  /** The map to use as `ignored`, if `output` counts into it too. */
  readonly ignored?: Map<string, number>
  /** The other nodes. Absent for a standalone server. */
  readonly peers?: ReplicaPeers
  /** Called when a peer's snapshot has replaced the state. `output` did not see the skipped entries. */
  readonly onReplaced?: () => void
  /** Called on the leader with the data of `reportToLeader`. It must copy what it keeps. */
  readonly onReport?: (data: Uint8Array) => void
  /** Called after each tick of the log, outside any step. */
  readonly onTick?: () => void
  /** Required if the machine's snapshots refer to data outside the log. */
  readonly importSnapshot?: SnapshotImporter
  /** Called once if the replica fails. The node must then stop. */
  readonly onFailure?: (error: FenbuError<ClusterErrorCode>) => void
  readonly options?: ReplicaOptions
  /** Resolves once the data that the machine stores outside the log, and that a snapshot refers to, is durable. */
  readonly besideDurable?: () => Promise<void>
  /**
   * Awaited before each read from the log. Lets a machine whose entries are expensive to apply slow down the replay.
   */
  readonly pace?: () => Promise<void>
}

/**
 * One member's copy of a replicated state machine. Connects a replicated log to the disk and the network, applies
 * committed entries in order on this thread, takes snapshots and truncates the log behind them. Any member accepts
 * proposals: a follower forwards them to the leader.
 *
 * The log is a pure state machine. `#input` feeds it every event, and `#output` carries out what it asks for. On the leader,
 * a write takes this path:
 *
 * 1. `submit` checks that the disk can take the proposal, and passes it to the log.
 * 2. The log sends the entry to the other members, and has `#persist` write it to the write-ahead log.
 * 3. Once the entry is durable on a majority, the log reports it as committed, and `#apply` passes it to the machine.
 */
export class Replica<Output> implements AsyncClosable {
  /** Number of inputs that the log dropped, by reason. */
  readonly ignored: Map<string, number>
  readonly #setup: ReplicaSetup<Output>
  readonly #options: Required<ReplicaOptions>
  readonly #stream: LogStream
  readonly #log: ReplicatedLog
  readonly #out: LogOutput<Message>
  readonly #writes: LogWriter
  readonly #snapshotter: Snapshotter
  readonly #peers: GroupPeers | undefined
  readonly #withdrawal: Withdrawal | undefined
  readonly #inputs: LogInput<Message>[] = []
  readonly #proposals: Proposals
  readonly #installer: SnapshotInstaller
  readonly #reads = new Map<RequestId, ReadWaiting>()
  readonly #applied: AppliedIndex
  #stepping = false
  #nextRequest = 1
  /** Epoch of the last entry applied since the start. */
  #epoch = 0
  #tick: Timer | undefined
  #isStopped = false
  #isRaising = false
  #isInstalling = false
  #failure: FenbuError<ClusterErrorCode> | undefined
  #closing: Promise<void> | undefined

  private constructor(setup: ReplicaSetup<Output>, stream: LogStream, recovered: RecoveredState) {
    const { machine, snapshots, peers, world } = setup
    this.#setup = setup
    this.ignored = setup.ignored ?? new Map()
    this.#options = resolveReplicaOptions(setup.options, peers !== undefined)
    this.#stream = stream
    this.#applied = new AppliedIndex(recovered.snapshotIndex)
    this.#log = setup.createLog(recovered)
    this.#out = this.#output()

    const fail = (error: unknown): void => this.#fail(error)
    this.#writes = new LogWriter(stream, journalOf(setup.wal, setup.stream), fail)
    this.#snapshotter = new Snapshotter(machine, snapshots, stream, this.#options, peers !== undefined, {
      timers: world.timers,
      failed: fail,
      besideDurable: setup.besideDurable,
      freed: (upTo) => this.#input({ type: 'entries-freed', upTo: upTo as LogIndex }),
    })

    this.#peers = peers?.join({
      name: setup.stream,
      level: machine.level,
      snapshots,
      world,
      importSnapshot: setup.importSnapshot,
      owner: {
        input: (input) => this.#onPeerInput(input),
        request: (request, ended) => this.#onPeerRequest(request, ended),
        snapshotArrived: (snapshot) => void this.#snapshotArrived(snapshot),
        leader: () => this.status().leader,
        dropped: (reason) => this.#out.dropped(reason),
        fail,
      },
    })
    this.#withdrawal = this.#peers && new Withdrawal(this.#peers)

    const proposalOwner = {
      applied: this.#applied,
      nextRequest: (): RequestId => this.#nextRequest++ as RequestId,
      status: () => this.status(),
      input: (next: LogInput<Message>): void => this.#input(next),
      reported: (data: Uint8Array, ended: ProposalListener): void => this.#onReport(data, ended),
    }
    this.#proposals = new Proposals(world.clock, proposalOwner, this.#peers)
    this.#installer = new SnapshotInstaller({
      machine,
      snapshots,
      stream,
      writes: this.#writes,
      snapshotter: this.#snapshotter,
    })
    this.#tickNow()
  }

  /**
   * Loads the latest snapshot into the machine and starts to replay the entries after it. Use `readBarrier` to wait
   * until all acknowledged entries are applied. Rejects with `CLUSTER_STATE_DIFFERS`, `CLUSTER_LOG_MISSING` or a
   * storage error.
   */
  static async open<Output>(setup: ReplicaSetup<Output>): Promise<Replica<Output>> {
    resolveReplicaOptions(setup.options, setup.peers !== undefined)
    const stream = setup.wal.stream(setup.stream, 'consensus')
    return new Replica(setup, stream, await recoverGroup(setup, stream, setup.peers !== undefined))
  }

  get appliedIndex(): LogIndex {
    return this.#applied.value
  }

  /** The largest `data` that a proposal may have; with the defaults of the log about 2 MiB. */
  get maxEntryBytes(): number {
    const bytes = Math.min(this.#stream.maxRecordBytes, this.#options.maxUnwrittenBytes)
    return bytes - entryBytes(0) - RECORD_OVERHEAD_BYTES
  }

  get failure(): FenbuError<ClusterErrorCode> | undefined {
    return this.#failure
  }

  status(): LogStatus {
    return this.#log.status()
  }

  /** Digest of the applied state. It is equal on all nodes after the same entries. */
  digest(): number {
    return this.#setup.machine.digest()
  }

  /**
   * Resolves with the entry's index once it is committed and applied here; where another node leads, up to a tick later.
   * Rejects with `CLUSTER_REJECTED`, `CLUSTER_NO_LEADER`, `CLUSTER_OVERLOADED`, `CLUSTER_CLOSED` or `STORAGE_DISK_FULL` (all
   * `not-executed`), `CLUSTER_UNKNOWN` or `CLUSTER_FAILED`. `data` must not change until then.
   */
  propose(data: Uint8Array): Promise<LogIndex> {
    return this.#asPromise((ended) => this.submit(data, ended))
  }

  /** Callback form of `propose`. Throws if the proposal is rejected at once; otherwise `ended` receives the outcome. */
  submit(data: Uint8Array, ended: ProposalListener): void {
    // On a follower, only the leader's disk capacity matters.
    const leadsHere = !this.#peers || this.#log.status().leader === this.#peers.self
    const refusal = this.#refusal(leadsHere ? entryBytes(data.length) : 0)
    if (refusal) throw refusal
    this.#proposals.ask({ type: 'propose', data }, ended)
  }

  /**
   * Like `submit`, but ends as rejected unless this node is the leader in `epoch`. For decisions that depend on what
   * this node observed as the leader.
   */
  submitInEpoch(epoch: number, data: Uint8Array, ended: ProposalListener): void {
    const refusal = this.#refusal(entryBytes(data.length))
    if (refusal) throw refusal
    this.#proposals.askHere({ type: 'propose', data, epoch }, ended)
  }

  /**
   * Sends unlogged data to the leader's `onReport`, at most once. Ends as committed once the leader has received it, a
   * majority has confirmed the leadership, and this node has applied everything committed by then. Throws like
   * `submit`.
   */
  reportToLeader(data: Uint8Array, ended: ProposalListener): void {
    this.#ask({ type: 'report', data }, ended)
  }

  /**
   * Changes the membership. New members catch up first. Resolves once the new configuration alone is in effect, and
   * rejects like `propose`.
   */
  async changeMembers(voters: readonly Member[], learners: readonly Member[]): Promise<void> {
    const members = encodeMembers({ voters, outgoing: [], learners })
    await this.#asPromise((ended) => this.#ask({ type: 'change', members }, ended))
  }

  /** Transfers the leadership to a voter. Resolves once that voter is the leader. */
  async transfer(to: NodeId): Promise<void> {
    await this.#asPromise((ended) => this.#ask({ type: 'transfer', to }, ended))
  }

  /** Resolves once this node has applied everything that was acknowledged to anyone before the call. */
  readBarrier(): Promise<LogIndex> {
    return new Promise((resolve, reject) => {
      const refusal = this.#refusal(0)
      if (refusal) throw refusal
      const id = this.#nextRequest++ as RequestId
      this.#reads.set(id, { resolve, reject })
      this.#input({ type: 'read', id, now: this.#now() })
    })
  }

  /**
   * Resolves once this node has applied entry `index`, so that a client that saw it elsewhere reads nothing older here.
   * Rejects with `CLUSTER_REJECTED` after a second, because this node may be partitioned while others are not.
   */
  hasApplied(index: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const refusal = this.#refusal(0)
      if (refusal) throw refusal
      this.#applied.when(index, resolve, reject, this.#now().monotonicMs + LAG_MS_MAX)
    })
  }

  /** Starts a snapshot ahead of schedule, so that the log can free the entries that it covers. */
  compact(): void {
    if (!this.#closing) this.#snapshotter.snapshotNow()
  }

  /**
   * Opens a snapshot that includes everything acknowledged before the call, and takes one if necessary. Returns
   * undefined if the log has never had an entry. Rejects like `readBarrier`, or with `CLUSTER_OVERLOADED` on a full disk.
   */
  async openSnapshot(take: (chunk: Uint8Array) => void = () => undefined): Promise<OpenSnapshot | undefined> {
    const { snapshots, stream } = this.#setup
    const index = await this.readBarrier()
    const isCovered = (): boolean => (snapshots.latest?.index ?? 0) >= index

    // A snapshot that is being written may cover the index already.
    while (!isCovered() && this.#snapshotter.isWriting) await this.#snapshotter.idle()

    const refusal = this.#refusal(0)
    if (refusal) throw refusal
    if (this.#isInstalling)
      throw clusterError('CLUSTER_REJECTED', "this node is installing the leader's snapshot")

    if (!isCovered()) {
      this.#snapshotter.snapshotAgain()
      await this.#snapshotter.idle()
    }

    if (isCovered()) return await snapshots.openVerified(take)
    throw (
      this.#failure ?? clusterError('CLUSTER_OVERLOADED', `the disk has no space for a snapshot of ${stream}`)
    )
  }

  /** Transfers the leadership away, if this node has it, to save the others an election timeout. */
  async resign(): Promise<void> {
    const { role, leader, members, epoch } = this.#log.status()
    const peers = this.#peers
    if (role !== 'leader' || !peers || this.#failure) return
    const successor = members.voters.find(
      ({ id }) => id !== leader && peers.isReachable(id) && !peers.isStalled(id),
    )
    if (!successor) return
    const request = { type: 'transfer', to: successor.id, epoch } as const
    await new Promise<void>((resolve) => this.#proposals.askHere(request, () => resolve()))
  }

  /** Stops accepting proposals, transfers the leadership, and waits for writes and snapshots in flight. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    await this.resign()
    this.#isStopped = true
    this.#tick?.cancel()
    if (!this.#failure) await this.#writes.close()
    await this.#peers?.close()
    await this.#snapshotter.idle()
    this.#endAll('the replica was closed by this process')
  }

  /** Returns the error with which a request is rejected now, if any. `bytes` is 0 if it writes nothing to this node's disk. */
  #refusal(bytes: number): FenbuError | undefined {
    if (this.#failure)
      return clusterError('CLUSTER_FAILED', this.#failure.message, {
        ...NOT_EXECUTED,
        cause: this.#failure.cause,
      })
    if (this.#closing) return clusterError('CLUSTER_CLOSED', 'the replica was closed by this process')
    if (bytes === 0) return undefined

    if (this.#withdrawal?.isActive) return clusterError('CLUSTER_REJECTED', 'the disk of this node hangs')
    const { maxUnwrittenBytes } = this.#options
    if (this.#writes.bytes + bytes > maxUnwrittenBytes)
      return clusterError(
        'CLUSTER_OVERLOADED',
        `${this.#writes.bytes} bytes of proposals wait for the disk; maxUnwrittenBytes is ${maxUnwrittenBytes}`,
      )
    return this.#stream.refusal(bytes + RECORD_OVERHEAD_BYTES)
  }

  #asPromise(begin: (ended: ProposalListener) => void): Promise<LogIndex> {
    return new Promise((resolve, reject) => {
      begin((end) => {
        if (end.type === 'committed') resolve(end.index)
        else reject(this.#proposalError(end))
      })
    })
  }

  #proposalError(end: Exclude<ProposalEnd, { type: 'committed' }>): FenbuError<ClusterErrorCode> {
    if (end.type === 'rejected') return clusterError('CLUSTER_REJECTED', end.reason)
    if (this.#failure) return this.#failure
    return clusterError('CLUSTER_UNKNOWN', end.reason)
  }

  #ask(request: LeaderCommand, ended: ProposalListener): void {
    const refusal = this.#refusal(0)
    if (refusal) throw refusal
    this.#proposals.ask(request, ended)
  }

  #onPeerInput(input: LogInput<Message>): void {
    if (input.type === 'message' && this.#withdrawal?.isActive) this.#out.dropped('the disk hangs')
    else this.#input(input)
  }

  /** Handles a request from a peer that believes this node to be the leader. */
  #onPeerRequest(request: LeaderRequest, ended: ProposalListener): void {
    const refusal = this.#refusal(request.type === 'propose' ? entryBytes(request.data.length) : 0)
    if (refusal) ended({ type: 'rejected', reason: refusal.message })
    else this.#proposals.askForPeer(request, ended)
  }

  #onReport(data: Uint8Array, ended: ProposalListener): void {
    if (this.#log.status().role !== 'leader') {
      ended({ type: 'rejected', reason: 'this node is not the leader' })
      return
    }
    this.#setup.onReport?.(data)
    this.readBarrier().then(
      (index) => ended({ type: 'committed', index }),
      (error: Error) => ended({ type: 'rejected', reason: error.message }),
    )
  }

  #now(): Instant {
    const { clock } = this.#setup.world
    return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() }
  }

  #awaitTick(): void {
    this.#tick = this.#setup.world.timers.after(this.#options.tickMs, () => this.#tickNow())
  }

  #tickNow(): void {
    this.#writes.retry()
    this.#snapshotter.retry()
    this.#withdrawal?.tick(this.#setup.wal.pendingSyncMs, () => this.status().members)

    this.#input({ type: 'tick', now: this.#now() })
    this.#proposals.tick()
    this.#applied.expire(this.#now().monotonicMs, (index) =>
      clusterError('CLUSTER_REJECTED', `this node lags behind: it has not applied entry ${index} yet`),
    )
    this.#raiseLevel()

    const difference = this.#peers?.divergence()
    if (difference) this.#fail(clusterError('CLUSTER_STATE_DIFFERS', difference))
    if (this.#failure || this.#isStopped) return

    this.#awaitTick()
    this.#setup.onTick?.()
  }

  /** Raises the feature level with a log entry once every member supports it, so that all switch at the same index. */
  #raiseLevel(): void {
    const { machine } = this.#setup
    const common = this.#peers ? this.#peers.commonLevel() : machine.level
    if (common === undefined || !machine.raiseTo || common <= (machine.levelInForce ?? common)) return
    if (this.#isRaising || this.#closing || this.#log.status().role !== 'leader') return
    this.#isRaising = true
    this.#ask({ type: 'propose', data: machine.raiseTo(common) }, () => {
      this.#isRaising = false
    })
  }

  /**
   * Steps the log with an input. A step can cause further inputs, as when applying an entry proposes another. These are queued,
   * and the outermost call runs them in order, so that the log is never entered twice.
   */
  #input(input: LogInput<Message>): void {
    this.#inputs.push(input)
    if (this.#stepping) return

    this.#stepping = true
    try {
      for (let next = this.#inputs.shift(); next && !this.#failure; next = this.#inputs.shift()) {
        if (next.type === 'propose' && !this.#isAdmitted(next)) continue
        this.#log.step(next, this.#out)
      }
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#stepping = false
    }
  }

  /** Checks the capacity again just before the step, because earlier proposals in the queue may have used it up. */
  #isAdmitted({ id, data }: Extract<LogInput<Message>, { type: 'propose' }>): boolean {
    const refusal = this.#refusal(entryBytes(data.length))
    if (refusal) this.#proposals.end(id, { type: 'rejected', reason: refusal.message })
    return refusal === undefined
  }

  #output(): LogOutput<Message> {
    return {
      persist: (write) => this.#persist(write),
      committed: (entries) => this.#apply(entries),
      proposalEnded: (id, end) => this.#proposals.end(id, end),
      answerRead: (id, index) => this.#answerRead(id, index),
      readRejected: (id, reason) => this.#rejectRead(id, clusterError('CLUSTER_REJECTED', reason)),
      readLog: (from, to) => void this.#readLog(from, to),
      sendNow: (to, message) => {
        if (!this.#withdrawal?.isActive) this.#requiredPeers.sendNow(to, message)
      },
      sendAfter: (write, to, ack) => {
        if (!this.#withdrawal?.isActive) this.#requiredPeers.sendAfter(write, to, ack)
      },
      sendSnapshot: (to, offer) => {
        this.#snapshotter.sent()
        this.#requiredPeers.sendSnapshot(to, offer)
      },
      installSnapshot: (snapshot) => void this.#install(snapshot),
      membersChanged: ({ voters, outgoing, learners }) => {
        // During a change of the membership, a member can be in two of these lists.
        const byId = new Map([...outgoing, ...voters, ...learners].map((member) => [member.id, member]))
        this.#peers?.members([...byId.values()])
      },
      dropped: (reason) => void this.ignored.set(reason, (this.ignored.get(reason) ?? 0) + 1),
      trace: () => undefined,
    }
  }

  get #requiredPeers(): GroupPeers {
    assert(this.#peers, 'a replica without peers has nothing to send')
    return this.#peers
  }

  /** Writes to the disk. When the write is durable, the messages that waited for it are sent, and the log is told. */
  #persist(write: LogWrite): void {
    const { id } = write
    this.#writes.persist(write, () => {
      this.#snapshotter.written()
      this.#peers?.written(id)
      this.#input({ type: 'written', id })
    })
  }

  /** Applies committed entries in order, and then wakes the proposals and reads that have waited for them. */
  #apply(entries: readonly Entry[]): void {
    const { machine, output } = this.#setup
    this.#peers?.applying()

    for (const entry of entries) {
      assert(entry.index === this.appliedIndex + 1, `entry ${entry.index} follows ${this.appliedIndex}`)
      if (entry.epoch !== this.#epoch) this.#beginEpoch(entry.epoch)

      // The other types of entry belong to the log itself.
      if (entry.type === 'data') machine.apply(entry, output)

      this.#applied.advance(entry.index)
      this.#peers?.applied(entry.index, () => machine.digest())
      this.#snapshotter.applied(entry)
    }

    this.#applied.notify()
  }

  /**
   * Called before the first entry of a new epoch, which ends the proposals of earlier epochs. Those whose entries were
   * applied are notified first, so that they end as committed and not as unknown.
   */
  #beginEpoch(epoch: number): void {
    this.#epoch = epoch
    this.#applied.notify()
    this.#proposals.reached(epoch)
  }

  #answerRead(id: RequestId, index: LogIndex): void {
    const read = this.#reads.get(id)
    this.#reads.delete(id)
    if (read) this.#applied.when(index, () => read.resolve(this.appliedIndex), read.reject)
  }

  #rejectRead(id: RequestId, error: FenbuError): void {
    this.#reads.get(id)?.reject(error)
    this.#reads.delete(id)
  }

  async #readLog(from: number, to: number): Promise<void> {
    try {
      const { pace } = this.#setup
      if (pace) await pace()
      const records = await this.#stream.read(from, to, READ_BYTES)
      const entries = records.map((record, i) => decodeEntry(from + i, record))
      if (!this.#failure && !this.#isStopped) this.#input({ type: 'entries-read', entries })
    } catch (error) {
      // The error is irrelevant if the replica has closed or the entries were truncated meanwhile.
      if (!this.#isStopped && this.#stream.firstIndex <= from) this.#fail(error)
    }
  }

  async #snapshotArrived(snapshot: ArrivedSnapshot): Promise<void> {
    try {
      const { from, position, offer } = snapshot
      await this.#installer.arrived(snapshot, () =>
        this.#input({ type: 'snapshot-arrived', from, now: this.#now(), offer, snapshot: position }),
      )
    } catch (error) {
      this.#fail(error)
    }
  }

  async #install(snapshot: SnapshotPosition): Promise<void> {
    try {
      this.#isInstalling = true
      await this.#installer.install(snapshot)
      this.#isInstalling = false
      if (this.#failure || this.#isStopped) return
      this.#applied.advance(snapshot.index)
      this.#proposals.replaced()
      this.#setup.onReplaced?.()
      this.#input({ type: 'snapshot-installed', snapshot })
      this.#applied.notify()
    } catch (error) {
      if (!this.#isStopped) this.#fail(error)
    }
  }

  /** Stops the replica permanently. Requests in flight have an unknown outcome, and the node must stop. */
  #fail(cause: unknown): void {
    if (this.#failure) return
    const reason = errorMessage(cause)
    this.#failure = clusterError('CLUSTER_FAILED', `stream ${this.#setup.stream}: ${reason}`, { cause })
    this.#tick?.cancel()
    this.#snapshotter.stop(this.#failure)
    this.#writes.stop()
    this.#endAll(reason)
    this.#setup.onFailure?.(this.#failure)
  }

  #endAll(reason: string): void {
    const error = this.#failure ?? clusterError('CLUSTER_CLOSED', reason)
    this.#proposals.endAll(reason)
    for (const id of [...this.#reads.keys()]) this.#rejectRead(id, error)
    this.#applied.fail(error)
  }
}

interface ReadWaiting {
  readonly resolve: (index: LogIndex) => void
  readonly reject: (error: unknown) => void
}

/** Upper bound on a record's overhead in a batch, for capacity checks. */
const RECORD_OVERHEAD_BYTES = 1024
const NOT_EXECUTED = { outcome: 'not-executed' } as const
