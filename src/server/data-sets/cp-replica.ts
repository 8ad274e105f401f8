import {
  abortable,
  BackgroundTask,
  errorMessage,
  type FenbuError,
  shown,
  type World,
} from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import type { RecoveredState, ReplicatedLog } from '../../protocols/consensus/index.ts'
import {
  type ApType,
  cpCommandCodec,
  DATA_KINDS,
  kvError,
  type Page,
  type ReadLevel,
  type WriteResult,
} from '../../protocols/data-sets/index.ts'
import { Replica, type ReplicaPeers, type StoredGroup } from '../cluster/index.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import { SnapshotStore } from '../storage/internal.ts'
import { CpMachine, type CpOutput, Freshness, firstVersionAt } from './core/index.ts'
import { Proposer } from './proposer.ts'
import { DATA_GROUP } from './streams.ts'
import { Waiters } from './waiters.ts'

export interface CpReplicaSetup {
  readonly world: World
  readonly wal: WriteAheadLog
  readonly createLog: (recovered: RecoveredState) => ReplicatedLog
  /** Absent on a standalone server. */
  readonly peers?: ReplicaPeers
  readonly onFailure: (error: FenbuError) => void
}

const SNAPSHOTS = `${DATA_GROUP}/snapshots`
/** A single counter key, because the machine's own reasons contain numbers from the entry. */
const UNREADABLE = 'an entry that this version cannot read'
/** Upper bound on the size of a command without its operations. */
const COMMAND_BYTES = 4_096
/** Poll interval of the leader for expired keys, in ms. */
const EXPIRY_POLL_MS = 50
const EXPIRY_BACKOFF_MS_MAX = 500
const EXPIRY_TIMEOUT_MS = 30_000
/** Longest time without an entry while any key has a TTL, in ms. A restart or an election loses this much of its time. */
const CLOCK_ENTRY_MS = 5_000
/** Time for which a request for changes waits for one, in ms. */
const CHANGES_WAIT_MS = 2_000

/** Opens the storage and state machine of the CP data sets for offline tools. */
export async function openDataGroup(world: Pick<World, 'files' | 'clock'>): Promise<StoredGroup<CpOutput>> {
  const ignore = (): void => undefined
  return {
    stream: DATA_GROUP,
    snapshots: await SnapshotStore.open(world, SNAPSHOTS),
    machine: new CpMachine(),
    output: { applied: ignore, changed: ignore, ignored: ignore },
  }
}

/** One server's replica of the CP data sets, on any replicated log. */
export class CpReplica {
  readonly machine: CpMachine = new CpMachine()
  readonly #world: World
  readonly #proposer: Proposer<WriteResult | undefined>
  readonly #freshness = new Freshness()
  readonly #watches: Waiters
  readonly #expiry: BackgroundTask
  #replica!: Replica<CpOutput>
  #appliedMs: number
  /** Last index of the log at start-up, until a read barrier succeeds. Before it is applied, stored keys can be missing. */
  #recoveredIndex = 0
  /** Defined while the first writes wait for `#begin`. */
  #beginning: Promise<void> | undefined

  private constructor(world: World) {
    this.#world = world
    this.#proposer = new Proposer(() => this.#replica, world.random.split(DATA_GROUP))
    this.#watches = new Waiters(world.timers)
    this.#appliedMs = world.clock.monotonicMs()
    this.#expiry = new BackgroundTask(world, {
      run: (signal) => this.#expire(signal),
      timeoutMs: EXPIRY_TIMEOUT_MS,
      intervalMs: EXPIRY_POLL_MS,
      backoffMs: EXPIRY_POLL_MS,
      backoffMsMax: EXPIRY_BACKOFF_MS_MAX,
      reporter: new TaskLog('expiry of keys in CP data sets'),
    })
  }

  /** Rejects with `CLUSTER_…`, `STORAGE_…` or `FILE_…` if the data cannot be used. */
  static async open(setup: CpReplicaSetup): Promise<CpReplica> {
    const { world, wal, createLog, peers, onFailure } = setup
    const cp = new CpReplica(world)
    const ignored = new Map<string, number>()
    cp.#replica = await Replica.open<CpOutput>({
      world,
      wal,
      stream: DATA_GROUP,
      snapshots: await SnapshotStore.open(world, SNAPSHOTS),
      createLog,
      machine: cp.machine,
      ignored,
      output: {
        applied: (ticket, result) => {
          cp.#appliedMs = world.clock.monotonicMs()
          cp.#proposer.applied(ticket, result)
        },
        changed: (set) => cp.#watches.wake(set),
        ignored: () => void ignored.set(UNREADABLE, (ignored.get(UNREADABLE) ?? 0) + 1),
      },
      onFailure,
      ...(peers && { peers }),
    })
    cp.#recoveredIndex = cp.#replica.status().lastIndex
    cp.#expiry.schedule(EXPIRY_POLL_MS)
    return cp
  }

  get replica(): Replica<CpOutput> {
    return this.#replica
  }

  /** Resolves once the local state satisfies the read level. Rejects with `KV_UNAVAILABLE`. */
  async satisfy(level: ReadLevel, seenVersion: number): Promise<void> {
    const nowMs = this.#world.clock.monotonicMs()
    if (this.#replica.appliedIndex < this.#recoveredIndex) await this.#barrier()
    else if (this.#freshness.needsBarrier(level, this.machine.version < seenVersion, nowMs))
      await this.#barrier()
    else if (this.#freshness.takeRefresh(level, nowMs)) this.#barrier().catch(() => undefined)
  }

  /** Resolves with undefined if the name belongs to an AP data set. `operations` is copied. */
  write(set: string, operations: Uint8Array): Promise<WriteResult | undefined> {
    if (this.machine.version > 0 && this.#beginning === undefined) return this.#propose(set, operations)

    const copy = new Uint8Array(operations)
    this.#beginning ??= this.#begin().finally(() => {
      this.#beginning = undefined
    })
    return this.#beginning.then(() => this.#propose(set, copy))
  }

  #propose(set: string, operations: Uint8Array): Promise<WriteResult | undefined> {
    return this.#proposer.execute(COMMAND_BYTES + operations.length, (entry, ticket) =>
      cpCommandCodec.write(entry, { type: 'write', ticket, set, operations }),
    )
  }

  /** Reserves a name for an AP data set, unless it is taken. */
  async declare(set: string, crdt: ApType): Promise<void> {
    await this.#proposer.execute(COMMAND_BYTES, (entry, ticket) =>
      cpCommandCodec.write(entry, { type: 'declare', ticket, set, kind: DATA_KINDS.indexOf(crdt) }),
    )
  }

  /** Waits for changes after a version. Rejects with `KV_WATCH_BEHIND` or `KV_UNAVAILABLE`. */
  async changes(set: string, prefix: string, afterVersion: number): Promise<Page> {
    // This server may only be lagging. Otherwise the watch must fail now, before new writes have reached its version.
    if (afterVersion > this.machine.version) await this.#barrier()
    if (afterVersion > this.machine.version)
      throw kvError(
        'KV_WATCH_BEHIND',
        `version ${afterVersion} is ahead of the server's, ${this.machine.version}: its data was replaced; list the keys and watch again`,
      )

    const { clock } = this.#world
    const untilMs = clock.monotonicMs() + CHANGES_WAIT_MS
    let page = this.#changesNow(set, prefix, afterVersion)
    while (page.records.length === 0 && (await this.#watches.wait(set, untilMs - clock.monotonicMs())))
      page = this.#changesNow(set, prefix, page.version)
    if (page.records.length > 0) return page

    // A server that is cut off sees no changes either, so the client must learn of that and move on.
    await this.#barrier()
    return this.#changesNow(set, prefix, page.version)
  }

  async close(): Promise<void> {
    void this.#expiry.stop()
    this.#watches.close()
    await this.#replica.close()
  }

  /** Stores the first version. If this server is only lagging, the command has no effect. */
  async #begin(): Promise<void> {
    const version = firstVersionAt(this.#world.clock.wallMs())
    await this.#proposer
      .execute(COMMAND_BYTES, (entry, ticket) =>
        cpCommandCodec.write(entry, { type: 'begin', ticket, version }),
      )
      // Whatever became of this command, the writes were not proposed.
      .catch((cause) => Promise.reject(kvError('KV_UNAVAILABLE', errorMessage(cause), { cause })))
  }

  #changesNow(set: string, prefix: string, afterVersion: number): Page {
    const page = this.machine.changes(set, prefix, afterVersion)
    if (page) return page
    throw kvError(
      'KV_WATCH_BEHIND',
      `the server no longer has the changes of ${shown(set)} after version ${afterVersion}; list the keys and watch again`,
    )
  }

  async #barrier(): Promise<void> {
    const beganMs = this.#world.clock.monotonicMs()
    try {
      await this.#replica.readBarrier()
    } catch (cause) {
      throw kvError('KV_UNAVAILABLE', errorMessage(cause), { cause })
    }
    this.#recoveredIndex = 0
    this.#freshness.confirmed(beganMs)
  }

  /** Has the leader advance the replicated clock once a key is due. */
  async #expire(signal: AbortSignal): Promise<void> {
    const dueInMs = this.machine.nextExpiryInMs
    const idleMs = this.#world.clock.monotonicMs() - this.#appliedMs
    if (dueInMs === undefined || idleMs < Math.min(dueInMs, CLOCK_ENTRY_MS)) return
    if (this.#replica.status().role !== 'leader') return
    const applied = this.#proposer.execute(COMMAND_BYTES, (entry, ticket) =>
      cpCommandCodec.write(entry, { type: 'clock', ticket }),
    )
    // A clock entry that is applied late only expires keys that are due.
    await abortable(applied, signal)
  }
}
