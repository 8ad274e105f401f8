import {
  type AsyncClosable,
  assert,
  type Clock,
  type FenbuError,
  type Timer,
  type Timers,
} from '../base/index.ts'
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
} from '../consensus/index.ts'
import { encodeMembers } from '../consensus/index.ts'
import type { LogStream, SnapshotStore, WriteAheadLog } from '../storage/index.ts'
import { AppliedIndex } from './applied-index.ts'
import { decodeEntry, encodeEntry, entryBytes } from './entry-codec.ts'
import { EntryWriter } from './entry-writer.ts'
import { type ClusterErrorCode, clusterError } from './errors.ts'
import type {
  ArrivedSnapshot,
  GroupPeers,
  LeaderCommand,
  LeaderRequest,
  ReplicaPeers,
} from './group-peers.ts'
import { type ProposalListener, Proposals } from './proposals.ts'
import { recoverGroup } from './recovery.ts'
import { type ReplicaOptions, resolveReplicaOptions } from './replica-options.ts'
import { SnapshotInstaller } from './snapshot-installer.ts'
import { Snapshotter } from './snapshotter.ts'

/** How much is read back from the log at once: a part of a replay that does not hold up other work for long. */
const READ_BYTES = 256 * 1024
/** How long somebody waits for this node to apply what he saw elsewhere. */
const LAG_MS_MAX = 1_000

export interface ReplicaSetup<Output> {
  readonly world: { readonly clock: Clock; readonly timers: Timers }
  readonly wal: WriteAheadLog
  /** Name of the stream in `wal` that holds the entries, and of the group among its peers. */
  readonly stream: string
  readonly snapshots: SnapshotStore
  /** Makes the log from what was found on disk: `(recovered) => new LocalLog(nodeId, recovered)`. */
  readonly createLog: (recovered: RecoveredState) => ReplicatedLog
  readonly machine: ReplicatedStateMachine<Output>
  /** Handed to every `apply`. */
  readonly output: Output
  /** Becomes `ignored`, for an `output` that counts there too. */
  readonly ignored?: Map<string, number>
  /** The other nodes; none where one is enough. */
  readonly peers?: ReplicaPeers
  /** A peer's snapshot took the place of the state: what happened in between was not told to `output`. */
  readonly onReplaced?: () => void
  /** What a member, or this node itself, told this one as the leader: see `tellLeader`. It has to copy what it keeps. */
  readonly onReport?: (data: Uint8Array) => void
  /** Told once when the replica stops because something failed; the node must stop. */
  readonly onFailure?: (error: FenbuError<ClusterErrorCode>) => void
  readonly options?: ReplicaOptions
  /** Resolves once what the machine keeps beside the log, and a snapshot refers to, is durable. */
  readonly besideDurable?: () => Promise<void>
  /**
   * For a machine that makes much of few bytes: entries are read back from disk in small parts, each once this has
   * resolved.
   */
  readonly pace?: () => Promise<void>
}

/**
 * One member's copy of a replicated state machine: drives a replicated log over the disk and the network, applies what is
 * committed in order on this thread, takes snapshots and lets go of the entries they cover. Proposals may be made on
 * any member: one that does not lead hands them to the one that does.
 */
export class Replica<Output> implements AsyncClosable {
  /** Inputs that the log had no use for, by reason. */
  readonly ignored: Map<string, number>
  readonly #setup: ReplicaSetup<Output>
  readonly #options: Required<ReplicaOptions>
  readonly #stream: LogStream
  readonly #log: ReplicatedLog
  readonly #out: LogOutput<Message>
  readonly #writes: EntryWriter
  readonly #snapshotter: Snapshotter
  readonly #peers: GroupPeers | undefined
  readonly #inputs: LogInput<Message>[] = []
  readonly #proposals: Proposals
  readonly #installer: SnapshotInstaller
  readonly #reads = new Map<RequestId, ReadWaiting>()
  readonly #applied: AppliedIndex
  #stepping = false
  #nextRequest = 1
  /** Of the last entry that was applied since the start. */
  #epoch = 0
  #tick: Timer | undefined
  #isStopped = false
  #isRaising = false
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
    this.#writes = new EntryWriter(stream, fail)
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
      owner: {
        input: (input) => this.#input(input),
        request: (request, ended) => this.#onPeerRequest(request, ended),
        snapshotArrived: (snapshot) => void this.#snapshotArrived(snapshot),
        leader: () => this.status().leader,
        dropped: (reason) => this.#out.dropped(reason),
        fail,
      },
    })
    const { clock } = world
    const nextRequest = (): RequestId => this.#nextRequest++ as RequestId
    const input = (next: LogInput<Message>): void => this.#input(next)
    const reported = (data: Uint8Array, ended: ProposalListener): void => this.#onReport(data, ended)
    const owner = { applied: this.#applied, nextRequest, status: () => this.status(), input, reported }
    this.#proposals = new Proposals(clock, owner, this.#peers)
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
   * Loads the newest snapshot into the machine and begins to apply the entries after it; `readBarrier` resolves
   * once everything that was acknowledged before is applied. Rejects with `CLUSTER_STATE_DIFFERS`,
   * `CLUSTER_LOG_MISSING` or an error of storage.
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

  /** Of the state as it is applied here: equal after the same entries on every node. */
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

  /** As `propose`, without a promise: throws what is refused at once, `ended` is told the rest. */
  submit(data: Uint8Array, ended: ProposalListener): void {
    // Where another node leads, it is that one's disk that must have room.
    const leadsHere = !this.#peers || this.#log.status().leader === this.#peers.self
    const refusal = this.#refusal(leadsHere ? entryBytes(data.length) : 0)
    if (refusal) throw refusal
    this.#proposals.ask({ type: 'propose', data }, ended)
  }

  /**
   * As `submit`, but only if this node leads in `epoch`: for what was decided by what it heard in office. Ends as rejected
   * otherwise.
   */
  submitInEpoch(epoch: number, data: Uint8Array, ended: ProposalListener): void {
    const refusal = this.#refusal(entryBytes(data.length))
    if (refusal) throw refusal
    this.#proposals.askHere({ type: 'propose', data, epoch }, ended)
  }

  /**
   * Tells the leader something that need not last: its `onTold` hears it, or nobody. Ends as committed once the leader has
   * heard it and a majority has confirmed that it leads, and this node has applied everything that was agreed by then.
   * Throws as `submit` does.
   */
  reportToLeader(data: Uint8Array, ended: ProposalListener): void {
    this.#ask({ type: 'report', data }, ended)
  }

  /**
   * Replaces who takes part; newcomers first get all there is. Resolves once the new members alone are in force, rejects
   * as `propose` does.
   */
  async changeMembers(voters: readonly Member[], learners: readonly Member[]): Promise<void> {
    const members = encodeMembers({ voters, outgoing: [], learners })
    await this.#asPromise((ended) => this.#ask({ type: 'change', members }, ended))
  }

  /** Hands the lead to a voter. Resolves once this node follows it. */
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
   * Resolves once this node has applied the entry `index`: whoever saw it elsewhere reads nothing older here. Rejects with
   * `CLUSTER_REJECTED` after a second: this node may be cut off, and another one not.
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

  /** Hands over the lead, if this node has it, so that the others need not find out by themselves that it is gone. */
  async resign(): Promise<void> {
    const { role, leader, members, epoch } = this.#log.status()
    if (role !== 'leader' || !this.#peers || this.#failure) return
    const successor = members.voters.find(({ id }) => id !== leader && this.#peers!.isReachable(id))
    if (!successor) return
    const request = { type: 'transfer', to: successor.id, epoch } as const
    await new Promise<void>((resolve) => this.#proposals.askHere(request, () => resolve()))
  }

  /**
   * Takes no more proposals, hands over the lead, waits for writes under way and for a snapshot being written. Twice is
   * fine.
   */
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

  #refusal(bytes: number): FenbuError | undefined {
    if (this.#failure)
      return clusterError('CLUSTER_FAILED', this.#failure.message, {
        ...NOT_EXECUTED,
        cause: this.#failure.cause,
      })
    if (this.#closing) return clusterError('CLUSTER_CLOSED', 'the replica was closed by this process')
    if (bytes === 0) return undefined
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

  /** A peer takes this node for the leader. */
  #onPeerRequest(request: LeaderRequest, ended: ProposalListener): void {
    const refusal = this.#refusal(request.type === 'propose' ? entryBytes(request.data.length) : 0)
    if (refusal) ended({ type: 'rejected', reason: refusal.message })
    else this.#proposals.askForPeer(request, ended)
  }

  #onReport(data: Uint8Array, ended: ProposalListener): void {
    if (this.#log.status().role !== 'leader') {
      ended({ type: 'rejected', reason: 'this node does not lead' })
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

  /** A timer that comes late found the process asleep or busy: what the others sent meanwhile is read first. */
  #awaitTick(): void {
    const { clock, timers } = this.#setup.world
    const dueMs = clock.monotonicMs() + this.#options.tickMs
    this.#tick = timers.after(this.#options.tickMs, () => {
      if (clock.monotonicMs() - dueMs < this.#options.tickMs) this.#tickNow()
      else this.#tick = timers.after(0, () => this.#tickNow())
    })
  }

  #tickNow(): void {
    this.#writes.retry()
    this.#snapshotter.retry()
    this.#input({ type: 'tick', now: this.#now() })
    this.#proposals.tick()
    this.#applied.expire(this.#now().monotonicMs, (index) =>
      clusterError('CLUSTER_REJECTED', `this node lags behind: it has not applied entry ${index} yet`),
    )
    this.#raiseLevel()
    const difference = this.#peers?.divergence()
    if (difference) this.#fail(clusterError('CLUSTER_STATE_DIFFERS', difference))
    if (!this.#failure && !this.#isStopped) this.#awaitTick()
  }

  /** New rules come into force by an entry, once every member can follow them: so all change over at the same place. */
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

  /** Applying an entry may propose another: inputs that come during a step wait for its end. */
  #input(input: LogInput<Message>): void {
    this.#inputs.push(input)
    if (this.#stepping) return
    this.#stepping = true
    try {
      for (let next = this.#inputs.shift(); next && !this.#failure; next = this.#inputs.shift())
        if (next.type !== 'propose' || this.#isAdmitted(next)) this.#log.step(next, this.#out)
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#stepping = false
    }
  }

  /** Asked again just before the log has it: what was proposed in the same turn may have taken the room. */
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
      sendNow: (to, message) => this.#requiredPeers.sendNow(to, message),
      sendAfter: (write, to, ack) => this.#requiredPeers.sendAfter(write, to, ack),
      sendSnapshot: (to, offer) => {
        this.#snapshotter.sent()
        this.#requiredPeers.sendSnapshot(to, offer)
      },
      installSnapshot: (snapshot) => void this.#install(snapshot),
      membersChanged: ({ voters, outgoing, learners }) =>
        this.#peers?.members([
          ...new Map([...outgoing, ...voters, ...learners].map((one) => [one.id, one])).values(),
        ]),
      dropped: (reason) => void this.ignored.set(reason, (this.ignored.get(reason) ?? 0) + 1),
      trace: () => undefined,
    }
  }

  get #requiredPeers(): GroupPeers {
    assert(this.#peers, 'a replica without peers has nothing to send')
    return this.#peers
  }

  #persist({ id, hardState, truncateAfter, entries }: LogWrite): void {
    const records = entries.map(encodeEntry)
    const bytes = records.reduce((sum, record) => sum + record.length, hardState?.length ?? 0)
    const write = {
      ...(hardState && { state: hardState }),
      ...(truncateAfter !== undefined && { truncateAfter }),
      ...(records.length > 0 && { records }),
    }
    this.#writes.push(write, bytes, () => {
      this.#snapshotter.written()
      this.#peers?.written(id)
      this.#input({ type: 'written', id })
    })
  }

  #apply(entries: readonly Entry[]): void {
    const { machine, output } = this.#setup
    this.#peers?.applying()
    for (const entry of entries) {
      assert(entry.index === this.appliedIndex + 1, `entry ${entry.index} follows ${this.appliedIndex}`)
      if (entry.epoch !== this.#epoch) this.#beginEpoch(entry.epoch)
      if (entry.type === 'data') machine.apply(entry, output)
      this.#applied.advance(entry.index)
      this.#peers?.applied(entry.index, () => machine.digest())
      this.#snapshotter.applied(entry)
    }
    this.#applied.notify()
  }

  /** First of all those are told whose entries were applied. */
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
      // Once this is closed its log may be too, and nobody waits for the entries; nor if they were let go of meanwhile.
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
      await this.#installer.install(snapshot)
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

  /** Stops for good: what is under way has an unknown outcome, and the node must stop. */
  #fail(cause: unknown): void {
    if (this.#failure) return
    const reason = cause instanceof Error ? cause.message : String(cause)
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

/** More than a record's own fields take in a batch, for the question whether one would be taken. */
const RECORD_OVERHEAD_BYTES = 1024
const NOT_EXECUTED = { outcome: 'not-executed' } as const
