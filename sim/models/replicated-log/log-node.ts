import { assert } from '../../../src/platform/base/index.ts'
import type {
  Entry,
  Instant,
  LogFingerprint,
  LogIndex,
  LogInput,
  LogOutput,
  LogWrite,
  Message,
  NodeId,
  ProposalEnd,
  ReplicatedLog,
  RequestId,
  SnapshotPosition,
  WriteId,
} from '../../../src/protocols/consensus/index.ts'
import type { Fingerprint, Host, ModelNode, Renaming } from '../../simulator/index.ts'
import type { LogDisk, SnapshotMessage } from './log-disk.ts'
import type { LogMachine } from './log-machine.ts'
import type { LogOperation, LogTypes } from './log-types.ts'
import { encodeCommand } from './map-machine.ts'
import { memberOf, nodeId, nodeNumber } from './node-ids.ts'
import { NodePrint } from './node-print.ts'

/** A replicated log that can be copied and fingerprinted, as the explorer requires. */
export interface CopiedLog<M extends Message> extends ReplicatedLog<M> {
  clone(): this
  fingerprint(): LogFingerprint
}

/** Observes all nodes for the invariant checks. */
export interface LogWatcher<M extends Message> {
  delivered(node: number, entry: Entry): void
  saw(counter: string): void
  /** A node sends a durable acknowledgement. */
  claimed(node: number, to: number, claim: M): void
  /** A client has observed the state up to this index. */
  observed(index: number): void
  /** The highest index that any client has observed. */
  readonly observedIndex: number
  /** A read is served that must see everything up to `observedIndex`. */
  answered(node: number, readIndex: number, observedIndex: number): void
}

/** Base of the host's own write numbers; the log's start at 1. */
const OWN_WRITES = 2 ** 40
/** Request id of the proposals whose outcome no client waits for. */
const UNAWAITED = -1
/** Fixed durations of operations that have no faults of their own. */
const READ_BACK_MS = 0.5
const SNAPSHOT_SENT_MS = 20
/** Entries per disk read; small, so that several reads are needed. */
const READ_BACK_MAX = 4

interface Read {
  readonly key: string
  readonly observedIndex: number
}

/**
 * One simulated node of a replicated log: the log, its state machine and the host logic. It takes a snapshot every
 * `snapshotAfter` entries.
 */
export class LogNode<M extends Message, Log extends CopiedLog<M> = CopiedLog<M>>
  implements ModelNode<LogTypes<M>>, LogOutput<M>
{
  readonly log: Log
  readonly #host: Host<LogTypes<M>>
  readonly #disk: LogDisk
  readonly #watcher: LogWatcher<M>
  readonly #snapshotAfter: number
  readonly #machine: LogMachine
  #applied: SnapshotPosition
  /** First index of `#results`, the results of the last delivered entries. */
  #resultsFrom = 0
  #results: unknown[] = []
  #reads: ReadonlyMap<number, Read> = new Map()
  /** Reads that wait for the machine to reach their index. */
  #barriers: readonly { readonly id: number; readonly index: number }[] = []
  /** The received snapshot, during the step that offers it to the log. */
  #arrived: SnapshotMessage<M> | undefined
  #installing: SnapshotMessage<M> | undefined
  /** Last index of the local snapshot being written. */
  #publishing: LogIndex | undefined
  #ownWrites = OWN_WRITES
  #print: NodePrint | undefined
  /** The log's reason for ignoring its last input, if it did. */
  dropReason: string | undefined

  constructor(
    host: Host<LogTypes<M>>,
    disk: LogDisk,
    log: Log,
    watcher: LogWatcher<M>,
    snapshotAfter: number,
    machine: LogMachine,
  ) {
    this.#host = host
    this.#disk = disk
    this.log = log
    this.#watcher = watcher
    this.#snapshotAfter = snapshotAfter
    this.#machine = machine
    this.#applied = disk.snapshot
  }

  get machine(): LogMachine {
    return this.#machine
  }

  get appliedIndex(): number {
    return this.#applied.index
  }

  /** The last entry that the machine has applied. */
  get applied(): SnapshotPosition {
    return this.#applied
  }

  tick(): void {
    this.#step({ type: 'tick', now: this.#now() })
  }

  receive(from: number, message: M | SnapshotMessage<M>): void {
    if (isSnapshot(message)) {
      const { offer, snapshot } = message
      this.#arrived = message
      this.#step({ type: 'snapshot-arrived', from: nodeId(from), now: this.#now(), offer, snapshot })
      this.#arrived = undefined
    } else this.#step({ type: 'message', from: nodeId(from), now: this.#now(), message })
  }

  written(write: number): void {
    if (write <= OWN_WRITES) {
      this.#step({ type: 'written', id: write as WriteId })
      // A log with a journal writes its entries after it has delivered them.
      if (this.#disk.journalBase + this.#disk.journal.length > 0) this.#publish()
    } else if (this.#publishing !== undefined) {
      const upTo = this.#publishing
      this.#publishing = undefined
      this.#step({ type: 'entries-freed', upTo })
    } else if (this.#installing && write === this.#ownWrites) this.#install(this.#installing)
  }

  request(request: number, operation: LogOperation): void {
    const id = request as RequestId
    const now = this.#now()
    switch (operation.f) {
      case 'get':
        this.read(request, operation.key)
        break
      case 'members': {
        const [voters, learners] = [operation.voters.map(memberOf), operation.learners.map(memberOf)]
        this.#step({ type: 'change-members', id, now, voters, learners })
        break
      }
      case 'transfer':
        this.#step({ type: 'transfer', to: nodeId(operation.to), now })
        this.#host.answer(request, 'unknown')
        break
      case 'burst':
        for (let write = 0; write < operation.writes; write++)
          this.propose(UNAWAITED, encodeCommand({ f: 'put', key: 'burst', value: `${request}.${write}` }))
        this.#host.answer(request, 'unknown')
        break
      default:
        this.propose(request, encodeCommand(operation))
    }
  }

  /** Serves a linearizable read of the key. */
  read(request: number, key: string): void {
    const id = request as RequestId
    this.#reads = new Map(this.#reads).set(id, { key, observedIndex: this.#watcher.observedIndex })
    this.#step({ type: 'read', id, now: this.#now() })
  }

  propose(request: number, data: Uint8Array): void {
    this.#step({ type: 'propose', id: request as RequestId, now: this.#now(), data })
  }

  unreachable(peer: number): void {
    this.#step({ type: 'unreachable', peer: nodeId(peer) })
  }

  persist(write: LogWrite): void {
    if (write.truncateAfter !== undefined) this.#watcher.saw('entries truncated')
    this.#host.persist(write.id, { type: 'write', write })
  }

  sendNow(to: NodeId, message: M): void {
    this.#host.send(nodeNumber(to), message)
  }

  sendAfter(write: WriteId, to: NodeId, claim: M): void {
    const number = nodeNumber(to)
    if (this.#host.reaches()) this.#watcher.claimed(this.#host.node, number, claim)
    this.#host.sendAfter(write, number, claim)
  }

  committed(entries: readonly Entry[]): void {
    const isSeen = this.#host.reaches()
    assert(entries[0]!.index === this.#applied.index + 1, 'entries are delivered in order')
    this.#resultsFrom = entries[0]!.index
    this.#results = []
    for (const entry of entries) {
      let result: unknown = null
      if (entry.type === 'data') result = this.#machine.apply(entry)
      this.#results.push(result)
      this.#applied = entry
      if (isSeen) this.#watcher.delivered(this.#host.node, entry)
    }
    if (this.#barriers.length > 0) this.#serveReads()
    this.#publish()
  }

  proposalEnded(id: RequestId, end: ProposalEnd): void {
    if (id === UNAWAITED) return
    if (end.type === 'unknown') this.#watcher.saw('unknown outcome')
    if (end.type !== 'committed') this.#host.answer(id, end.type === 'rejected' ? 'not-executed' : 'unknown')
    else {
      this.#host.answer(id, 'executed', this.#results[end.index - this.#resultsFrom])
      if (this.#host.reaches()) this.#watcher.observed(end.index)
    }
  }

  answerRead(id: RequestId, index: LogIndex): void {
    if (this.#host.reaches())
      this.#watcher.answered(this.#host.node, index, this.#reads.get(id)!.observedIndex)
    this.#barriers = [...this.#barriers, { id, index }]
    this.#serveReads()
  }

  readRejected(id: RequestId): void {
    this.#forget(id)
    this.#host.answer(id, 'not-executed')
  }

  readLog(from: LogIndex, to: LogIndex): void {
    this.#watcher.saw('entries read back')
    this.#host.after(READ_BACK_MS, () => {
      const start = from - this.#disk.snapshot.index - 1
      const count = Math.min(READ_BACK_MAX, to - from + 1)
      // Compacted entries need no answer.
      const entries = start < 0 ? [] : this.#disk.entries.slice(start, start + count)
      if (entries.length > 0) this.#step({ type: 'entries-read', entries })
    })
  }

  sendSnapshot(to: NodeId, offer: M): void {
    const { snapshot, state } = this.#disk
    this.#host.send(nodeNumber(to), { type: 'snapshot', offer, snapshot, state })
    this.#host.after(SNAPSHOT_SENT_MS, () => this.#step({ type: 'snapshot-sent', to }))
  }

  installSnapshot(snapshot: SnapshotPosition): void {
    const { state } = this.#arrived!
    this.#installing = this.#arrived
    this.#host.persist(++this.#ownWrites, { type: 'snapshot', snapshot, state })
    this.#host.persist(++this.#ownWrites, { type: 'reset' })
  }

  membersChanged(): void {}

  dropped(reason: string): void {
    this.dropReason = reason
  }

  trace(): void {}

  copy(disk: LogDisk, watcher: LogWatcher<M>): LogNode<M, Log> {
    const machine = this.#machine.copy()
    const copy = new LogNode(this.#host, disk, this.log.clone(), watcher, this.#snapshotAfter, machine)
    copy.#applied = this.#applied
    copy.#resultsFrom = this.#resultsFrom
    copy.#results = this.#results
    copy.#reads = this.#reads
    copy.#barriers = this.#barriers
    copy.#installing = this.#installing
    copy.#publishing = this.#publishing
    copy.#ownWrites = this.#ownWrites
    return copy
  }

  /** Omits the machine, whose state follows from the applied entries. */
  fingerprint(into: Fingerprint, renaming: Renaming): void {
    this.#print ??= new NodePrint(this.log.fingerprint(), [
      this.#applied.index,
      [...this.#reads.keys()],
      this.#barriers.map(({ index }) => index),
      this.#publishing,
      this.#installing?.snapshot.index,
    ])
    this.#print.addTo(into, renaming)
  }

  #step(input: LogInput<M>): void {
    this.#print = undefined
    this.dropReason = undefined
    this.log.step(input, this)
  }

  #now(): Instant {
    return { monotonicMs: this.#host.monotonicMs, wallMs: this.#host.wallMs }
  }

  #install({ snapshot, state }: SnapshotMessage<M>): void {
    this.#watcher.saw('snapshot installed')
    this.#installing = undefined
    this.#machine.restore(state)
    this.#applied = snapshot
    this.#step({ type: 'snapshot-installed', snapshot })
    this.#serveReads()
  }

  /** Takes a snapshot if one is due. It must cover only durable entries. */
  #publish(): void {
    const { index } = this.#applied
    const { snapshot, lastIndex } = this.#disk
    const isDue = index - snapshot.index >= this.#snapshotAfter && lastIndex >= index
    if (!isDue || this.#publishing !== undefined || this.#installing) return
    this.#publishing = index
    this.#host.persist(++this.#ownWrites, {
      type: 'snapshot',
      snapshot: this.#applied,
      state: this.#machine.state,
    })
  }

  #serveReads(): void {
    const served = this.#barriers.filter(({ index }) => index <= this.#applied.index)
    if (served.length === 0) return
    this.#barriers = this.#barriers.filter(({ index }) => index > this.#applied.index)
    for (const { id } of served) {
      this.#host.answer(id, 'executed', this.#machine.read(this.#reads.get(id)!.key))
      this.#forget(id)
    }
    if (this.#host.reaches()) this.#watcher.observed(this.#applied.index)
  }

  #forget(id: number): void {
    const reads = new Map(this.#reads)
    reads.delete(id)
    this.#reads = reads
  }
}

function isSnapshot<M extends Message>(message: M | SnapshotMessage<M>): message is SnapshotMessage<M> {
  return message.type === 'snapshot'
}
