import { type FenbuError, shown, type Timer, type World } from '../../platform/base/index.ts'
import type { Member, NodeId } from '../../protocols/consensus/index.ts'
import {
  type ApReport,
  type ApType,
  includesAll,
  kvError,
  type VersionVector,
} from '../../protocols/data-sets/index.ts'
import { clusterError, loadSnapshot, Replica } from '../cluster/index.ts'
import type { Peers } from '../cluster/peers/index.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import { HUNG_SYNC_MS, LocalLog, SnapshotStore } from '../storage/internal.ts'
import {
  AntiEntropy,
  type AntiEntropyOutput,
  type ApCommand,
  ApMachine,
  type ApOutput,
  type ApResult,
  type ApUpdate,
  decodeApMessage,
  encodeApMessage,
  writeApCommand,
} from './core/index.ts'
import { Proposer } from './proposer.ts'
import { RemovalNotices } from './removal-notices.ts'
import { AP_STREAM } from './streams.ts'
import { Waiters } from './waiters.ts'

export interface ApReplicaSetup {
  readonly world: World
  readonly wal: WriteAheadLog
  /** Also the usual replica id. A restored backup and an emptied data directory both get a new one. */
  readonly nodeId: string
  /** Absent on a standalone server. */
  readonly cluster?: {
    readonly peers: Pick<Peers, 'group' | 'removedBy' | 'isRefusedAsDuplicate'>
    /** The members as far as this server knows them, which needs no quorum. */
    members(): readonly Member[]
    onProblem(problem: string): void
  }
  readonly onFailure: (error: FenbuError) => void
}

const SNAPSHOTS = `${AP_STREAM}/snapshots`
const TICK_MS = 130
/** Time for which a request waits for the client's earlier writes to arrive, in ms. */
const OWN_WRITES_WAIT_MS = 1_000
/** Time after the start in which writes wait for the other members to confirm the disk, in ms. */
const CONFIRMATION_WAIT_MS = 1_500
/** The event for which those writes wait. */
const CONFIRMED = 'confirmed'
/** Upper bound on the size of a command or an entry without its value. */
const COMMAND_BYTES = 4_096
const UTF8_BYTES_MAX = 3

/** Loads the stored snapshot of the AP data sets, for offline tools. Rejects if a server could not start on it. */
export async function checkApSnapshot(world: Pick<World, 'files' | 'clock'>): Promise<void> {
  await loadSnapshot(new ApMachine(), await SnapshotStore.open(world, SNAPSHOTS), AP_STREAM)
}

/** One server's replica of the AP data sets. Its log is local, so it needs no other server to answer. */
export class ApReplica {
  readonly machine: ApMachine = new ApMachine()
  readonly #setup: ApReplicaSetup
  readonly #proposer: Proposer<ApResult | undefined>
  readonly #antiEntropy: AntiEntropy
  readonly #out: AntiEntropyOutput
  readonly #waiters: Waiters
  /** The members that have been reported and have not converged since. */
  readonly #reported = new Set<string>()
  readonly #removal: RemovalNotices
  #openedMs = 0
  #replica!: Replica<ApOutput>
  #group: ReturnType<Peers['group']> | undefined
  #timer: Timer | undefined
  #isOfferScheduled = false

  private constructor(setup: ApReplicaSetup, removal: RemovalNotices) {
    const { world, nodeId, onFailure } = setup
    const random = world.random.split(AP_STREAM)
    this.#setup = setup
    this.#removal = removal
    this.#proposer = new Proposer(() => this.#replica, random)
    this.#waiters = new Waiters(world.timers)
    const firstTransfer = random.uint32() * 2 ** 20
    this.#antiEntropy = new AntiEntropy({
      member: nodeId,
      runId: [random.uint32(), random.uint32()].map((part) => part.toString(16).padStart(8, '0')).join(''),
      machine: this.machine,
      firstTransfer,
    })
    this.#out = {
      send: (to, message) => this.#group?.send(to as NodeId, encodeApMessage(message)),
      commit: (id, command) => void this.#commit(id, command),
      // The replicated logs on this disk are older too, and may have lost votes.
      rolledBack: (member) => {
        this.#leaveGroup()
        onFailure(
          clusterError(
            'CLUSTER_DATA_OLDER',
            `member ${member} has AP writes of this server that its data directory lacks: it is an older copy; remove this server from the cluster and add it with an empty directory`,
          ),
        )
      },
    }
  }

  /** Resolves once the log is replayed. Rejects with `CLUSTER_…`, `STORAGE_…` or `FILE_…`. */
  static async open(setup: ApReplicaSetup): Promise<ApReplica> {
    const { world, wal, nodeId, cluster, onFailure } = setup
    const ap = new ApReplica(setup, await RemovalNotices.open(world.files, AP_STREAM))
    ap.#replica = await Replica.open<ApOutput>({
      world,
      wal,
      stream: AP_STREAM,
      snapshots: await SnapshotStore.open(world, SNAPSHOTS),
      createLog: (recovered) => new LocalLog(nodeId as NodeId, recovered),
      machine: ap.machine,
      output: { applied: (ticket, result) => ap.#proposer.applied(ticket, result) },
      onFailure,
    })
    await ap.#replica.readBarrier()
    ap.#group = cluster?.peers.group(
      AP_STREAM,
      {
        message: (from, payload) => {
          const message = decodeApMessage(payload)
          // A server sends these messages only to its members, so this one was added again.
          if (ap.#removal.has(from) && !cluster.peers.removedBy().includes(from)) ap.#removal.withdraw(from)
          ap.#antiEntropy.step({ type: 'message', nowMs: ap.#nowMs, from, message }, ap.#out)
          ap.#resumeWrites()
        },
        request: () => undefined,
      },
      AP_STREAM,
    )
    ap.#openedMs = ap.#nowMs
    ap.#tick()
    return ap
  }

  get replica(): Replica<ApOutput> {
    return this.#replica
  }

  /** Throws `KV_UNAVAILABLE` if this server's writes might reach no other, so that the client tries another. */
  checkServing(): void {
    const { cluster, nodeId } = this.#setup
    if (cluster === undefined) return
    const members = cluster.members()
    if (members.some(({ id }) => this.#removal.has(id)) || !members.some(({ id }) => id === nodeId))
      throw kvError(
        'KV_UNAVAILABLE',
        'this server is not a member of its cluster: it was removed, or is being added',
      )
    if (cluster.peers.isRefusedAsDuplicate())
      throw kvError(
        'KV_UNAVAILABLE',
        'the members refuse this server, because another one runs on a copy of its data directory',
      )
    if (this.#antiEntropy.isRolledBack)
      throw kvError(
        'KV_UNAVAILABLE',
        'this server runs on an older copy of its data directory, and is stopping',
      )
  }

  /** Resolves once this replica has these writes. Rejects with `KV_UNAVAILABLE`, so that the client tries another. */
  async include(dots: VersionVector): Promise<void> {
    const untilMs = this.#nowMs + OWN_WRITES_WAIT_MS
    while (!includesAll(this.machine.state.vector, dots))
      if (!(await this.#waiters.wait('', untilMs - this.#nowMs)))
        throw kvError(
          'KV_UNAVAILABLE',
          "this server has not received this client's earlier writes (readYourWrites)",
        )
  }

  /** Resolves once the write is on this server's disk. */
  async update(write: Omit<ApUpdate, 'type' | 'replica' | 'wallMs'>): Promise<ApResult> {
    if (!this.#antiEntropy.isDiskConfirmed)
      await this.#waiters.wait(CONFIRMED, this.#openedMs + CONFIRMATION_WAIT_MS - this.#nowMs)
    this.checkServing()
    if (this.#setup.cluster && this.#setup.wal.pendingSyncMs >= HUNG_SYNC_MS)
      throw kvError('KV_UNAVAILABLE', 'the disk of this server hangs')
    const replica = this.#antiEntropy.replicaId
    const wallMs = this.#setup.world.clock.wallMs()
    const result = await this.#execute({ ...write, type: 'update', replica, wallMs })
    if (result === undefined)
      throw kvError(
        'KV_VALUE_INVALID',
        `adding ${write.value} would take counter ${shown(write.set)} beyond Number.MAX_SAFE_INTEGER`,
      )
    this.#offerSoon()
    return result
  }

  report(name: string, crdt: ApType): ApReport {
    const { discardedWrites = 0, tombstones = 0 } = this.machine.state.set(name, crdt) ?? {}
    return { discardedWrites, tombstones, members: this.#lags() }
  }

  async close(): Promise<void> {
    this.#timer?.cancel()
    this.#leaveGroup()
    this.#waiters.close()
    await Promise.all([this.#replica.close(), this.#removal.close()])
  }

  #leaveGroup(): void {
    this.#group?.close()
    this.#group = undefined
  }

  #resumeWrites(): void {
    if (this.#antiEntropy.isDiskConfirmed) this.#waiters.wake(CONFIRMED)
  }

  get #nowMs(): number {
    return this.#setup.world.clock.monotonicMs()
  }

  #execute(command: ApCommand): Promise<ApResult | undefined> {
    const values = command.type === 'update' ? [command] : command.entries
    const bytes = values.reduce((sum, { value }) => sum + COMMAND_BYTES + value.length * UTF8_BYTES_MAX, 0)
    return this.#proposer.execute(bytes, (entry, ticket) => writeApCommand(entry, ticket, command))
  }

  async #commit(id: number, command: ApCommand): Promise<void> {
    // A full disk refuses the command, and the peer sends it again. Any other failure stops the server.
    const isApplied = await this.#execute(command).then(
      () => true,
      () => false,
    )
    this.#antiEntropy.step({ type: 'committed', nowMs: this.#nowMs, id, isApplied }, this.#out)
    this.#waiters.wake('')
  }

  /** Sends all writes of one log entry together. */
  #offerSoon(): void {
    if (this.#isOfferScheduled || this.#group === undefined) return
    this.#isOfferScheduled = true
    setImmediate(() => {
      this.#isOfferScheduled = false
      this.#antiEntropy.step({ type: 'updated', nowMs: this.#nowMs }, this.#out)
    })
  }

  #tick(): void {
    const { world, nodeId, cluster } = this.#setup
    const members = cluster ? cluster.members().map(({ id }) => id) : [nodeId]
    this.#antiEntropy.step({ type: 'tick', nowMs: this.#nowMs, members }, this.#out)
    this.#resumeWrites()
    this.#removal.record(cluster?.peers.removedBy() ?? [])
    this.#reportLags()
    this.#timer = world.timers.after(TICK_MS, () => this.#tick())
  }

  #lags(): ApReport['members'] {
    const { cluster, nodeId } = this.#setup
    const addresses = new Map(cluster?.members().map(({ id, address }) => [id as string, address]))
    addresses.delete(nodeId)
    return [...addresses].map(([id, address]) => {
      const { lagMs, hasConverged } = this.#antiEntropy.lagOf(id, this.#nowMs)
      return { id, address, lagMs: Math.round(lagMs), hasConverged }
    })
  }

  /** All data sets are replicated together, so the smallest bound decides. */
  #reportLags(): void {
    let strictest: { readonly name: string; readonly convergeMs: number } | undefined
    for (const set of this.machine.state.sets)
      if (strictest === undefined || set.convergeMs < strictest.convergeMs) strictest = set
    if (strictest === undefined) return
    const { name, convergeMs } = strictest
    for (const { id, address, lagMs } of this.#lags())
      if (lagMs <= convergeMs) this.#reported.delete(id)
      else if (!this.#reported.has(id)) {
        this.#reported.add(id)
        this.#setup.cluster?.onProblem(
          `the AP data sets have not converged with member ${id} at ${address} for ${lagMs} ms; convergeMs of ${shown(name)} is ${convergeMs}`,
        )
      }
  }
}
