import { assert } from '../../../src/platform/base/index.ts'
import type {
  Entry,
  Instant,
  LogInput,
  LogOptions,
  LogOutput,
  LogWrite,
  Members,
  Message,
  NodeId,
  ProposalEnd,
  RecoveredState,
  ReplicatedLog,
  RequestId,
  SnapshotPosition,
} from '../../../src/protocols/consensus/index.ts'
import type { ConsensusName } from '../../../src/server/index.ts'
import { CONSENSUS_PROTOCOLS } from '../../../src/server/member/consensus-protocols.ts'
import { shownEntry, shownMembers } from './shown.ts'

/** A protocol, and the notation of its traces. */
export interface TracedProtocol {
  readonly name: ConsensusName
  shownMessage(message: Message): string
  /** Describes the hard state and the journal of a write. */
  shownState(write: LogWrite): string[]
}

interface NodeSetup {
  readonly protocol: TracedProtocol
  readonly id: NodeId
  readonly firstMembers: Members
  readonly options: LogOptions
}

/** What one node has on disk. */
export interface Disk {
  hardState: Uint8Array | undefined
  snapshot: SnapshotPosition
  /** The data of all entries that the snapshot holds, in order: the state of this machine. */
  snapshotState: readonly string[]
  entries: readonly Entry[]
  journal: NonNullable<RecoveredState['journal']>
}

/** Something that the node asked for and that its host has not done yet, oldest first. */
type Chore =
  | { readonly type: 'write'; readonly write: LogWrite }
  | { readonly type: 'read'; readonly from: number; readonly to: number }
  | { readonly type: 'install'; readonly snapshot: SnapshotPosition }

export interface Transfer {
  readonly offer: Message
  readonly snapshot: SnapshotPosition
  readonly state: readonly string[]
}

/** Receives a node's outputs: the test's network and trace. */
export interface Surroundings {
  send(from: NodeId, to: NodeId, message: Message): void
  sendSnapshot(from: NodeId, to: NodeId, transfer: Transfer): void
  ended(node: NodeId, id: RequestId, end: ProposalEnd): void
  readable(node: NodeId, id: RequestId, index: number | undefined): void
  trace(node: NodeId, event: string): void
}

const NO_SNAPSHOT = { index: 0, epoch: 0, leaseMs: 0 } as unknown as SnapshotPosition
/** Few, so that reading back takes several steps. */
const ENTRIES_PER_READ = 3

/** A protocol core with a disk that loses what was not written when the node crashes, and a machine that appends texts. */
export class TestNode {
  readonly id: NodeId
  readonly #setup: NodeSetup
  readonly #surroundings: Surroundings
  disk: Disk = {
    hardState: undefined,
    snapshot: NO_SNAPSHOT,
    snapshotState: [],
    entries: [],
    journal: { firstIndex: 1, records: [] },
  }
  log: ReplicatedLog | undefined
  chores: Chore[] = []
  /** The state of the machine, and the last entry that made it. */
  state: readonly string[] = []
  applied: SnapshotPosition = NO_SNAPSHOT
  /** A snapshot that arrived and waits to be installed. */
  #arrived: Transfer | undefined
  #written = 0
  #lives = 0

  constructor(setup: NodeSetup, surroundings: Surroundings) {
    this.id = setup.id
    this.#setup = setup
    this.#surroundings = surroundings
  }

  start(): void {
    this.chores = []
    this.#written = 0
    this.state = this.disk.snapshotState
    this.applied = this.disk.snapshot
    const { protocol, ...setup } = this.#setup
    this.log = CONSENSUS_PROTOCOLS[protocol.name].createLog(
      { ...setup, incarnation: ++this.#lives },
      recovered(this.disk),
    )
  }

  crash(): void {
    this.log = undefined
    this.chores = []
  }

  step(input: LogInput<Message>): void {
    this.log?.step(input, this.#out)
  }

  /** Does the oldest thing that the node waits for. */
  work(): void {
    const chore = this.chores.shift()
    if (!chore || !this.log) return
    if (chore.type === 'write') {
      write(this.disk, chore.write)
      this.#written = chore.write.id
      this.step({ type: 'written', id: chore.write.id })
    } else if (chore.type === 'read') {
      const entries = this.disk.entries.filter(({ index }) => index >= chore.from && index <= chore.to)
      // What is gone by now needs no answer.
      if (entries[0]?.index === chore.from)
        this.step({ type: 'entries-read', entries: entries.slice(0, ENTRIES_PER_READ) })
    } else this.#install(chore.snapshot)
  }

  /** Takes a snapshot of everything applied and lets the entries before it go. */
  compact(): void {
    assert(
      this.chores.every(({ type }) => type !== 'write'),
      'a snapshot is published when all in it is durable',
    )
    this.disk.snapshot = this.applied
    this.disk.snapshotState = this.state
    this.disk.entries = this.disk.entries.filter(({ index }) => index > this.applied.index)
    this.step({ type: 'entries-freed', upTo: this.applied.index })
  }

  snapshotArrived(from: NodeId, now: Instant, transfer: Transfer): void {
    if (!this.log) return
    this.#arrived = transfer
    this.step({ type: 'snapshot-arrived', from, now, offer: transfer.offer, snapshot: transfer.snapshot })
  }

  #install(snapshot: SnapshotPosition): void {
    const { state } = this.#arrived!
    this.disk.snapshot = snapshot
    this.disk.snapshotState = state
    this.disk.entries = []
    this.state = state
    this.applied = snapshot
    this.step({ type: 'snapshot-installed', snapshot })
  }

  #apply(entries: readonly Entry[]): void {
    for (const { type, index, epoch, leaseMs, data } of entries) {
      assert(index === this.applied.index + 1, `${this.id}: entry ${index} after ${this.applied.index}`)
      assert(leaseMs >= this.applied.leaseMs, `${this.id}: leaseMs goes back at ${index}`)
      this.applied = { index, epoch, leaseMs }
      if (type === 'data') this.state = [...this.state, new TextDecoder().decode(data)]
    }
  }

  readonly #out: LogOutput<Message> = {
    persist: (write) => {
      this.chores.push({ type: 'write', write })
      this.#surroundings.trace(this.id, shownWrite(write, this.#setup.protocol))
    },
    sendNow: (to, message) => this.#surroundings.send(this.id, to, message),
    sendAfter: (write, to, claim) => {
      assert(write <= this.#written, `${this.id}: ${claim.type} claims what write ${write} has not done`)
      this.#surroundings.send(this.id, to, claim)
    },
    committed: (entries) => {
      this.#apply(entries)
      this.#surroundings.trace(this.id, `commits ${entries.map(shownEntry).join(' ')}`)
    },
    proposalEnded: (id, end) => this.#surroundings.ended(this.id, id, end),
    answerRead: (id, index) => this.#surroundings.readable(this.id, id, index),
    readRejected: (id, reason) => {
      this.#surroundings.trace(this.id, `refuses read ${id}: ${reason}`)
      this.#surroundings.readable(this.id, id, undefined)
    },
    readLog: (from, to) => {
      this.chores.push({ type: 'read', from, to })
      this.#surroundings.trace(this.id, `reads ${from} to ${to} back`)
    },
    sendSnapshot: (to, offer) => {
      const transfer = { offer, snapshot: this.disk.snapshot, state: this.disk.snapshotState }
      this.#surroundings.sendSnapshot(this.id, to, transfer)
    },
    installSnapshot: (snapshot) => {
      this.chores.push({ type: 'install', snapshot })
      this.#surroundings.trace(this.id, `installs snapshot ${snapshot.index}@${snapshot.epoch}`)
    },
    membersChanged: (members) => this.#surroundings.trace(this.id, `members ${shownMembers(members)}`),
    dropped: (reason) => this.#surroundings.trace(this.id, `ignores it: ${reason}`),
    trace: (event) => this.#surroundings.trace(this.id, event),
  }
}

function shownWrite(write: LogWrite, protocol: TracedProtocol): string {
  const cut = write.truncateAfter === undefined ? [] : [`cut after ${write.truncateAfter}`]
  return `writes ${[...protocol.shownState(write), ...cut, ...write.entries.map(shownEntry)].join(', ')}`
}

function write(disk: Disk, { hardState, truncateAfter, entries, journal }: LogWrite): void {
  if (journal) {
    const firstIndex = journal.truncateUpTo === undefined ? disk.journal.firstIndex : journal.truncateUpTo + 1
    const records = [...disk.journal.records, ...journal.records].slice(firstIndex - disk.journal.firstIndex)
    disk.journal = { firstIndex, records }
  }
  if (hardState) disk.hardState = hardState
  if (truncateAfter !== undefined) disk.entries = disk.entries.filter(({ index }) => index <= truncateAfter)
  for (const { index } of entries)
    assert(index > (disk.entries.at(-1)?.index ?? disk.snapshot.index), `entry ${index} is new on disk`)
  disk.entries = [...disk.entries, ...entries]
}

/** What a node finds when it starts again. */
function recovered({ hardState, snapshot, entries, journal }: Disk): RecoveredState {
  const isLandmark = ({ type, epoch }: Entry, place: number): boolean =>
    type === 'members' || epoch !== (entries[place - 1]?.epoch ?? snapshot.epoch)
  return {
    hardState,
    snapshotIndex: snapshot.index,
    snapshotEpoch: snapshot.epoch,
    snapshotLeaseMs: snapshot.leaseMs,
    lastIndex: entries.at(-1)?.index ?? snapshot.index,
    lastEntry: entries.at(-1),
    landmarks: entries.filter(isLandmark),
    journal,
  }
}
