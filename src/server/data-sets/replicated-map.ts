import { type AsyncClosable, errorMessage, type FenbuError, type World } from '../../platform/base/index.ts'
import type { LogStatus, RecoveredState, ReplicatedLog } from '../../protocols/consensus/index.ts'
import { type Consistency, KEY_BYTES_MAX, kvError, type MapResult } from '../../protocols/data-sets/index.ts'
import { Replica, type ReplicaOptions, type ReplicaPeers, type StoredGroup } from '../cluster/index.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import { SnapshotStore } from '../storage/internal.ts'
import {
  type MapCommandOf,
  type MapEntry,
  MapMachine,
  type MapOutput,
  writeMapCommand,
} from './core/index.ts'
import { Proposer, type ResultListener } from './proposer.ts'

/** A client's write, before the proposer assigns its ticket. */
export type MapChange = Omit<MapCommandOf<'put'>, 'ticket'> | Omit<MapCommandOf<'delete'>, 'ticket'>

export type ChangeListener = ResultListener<MapResult>

const STREAM = 'kv'
/** Upper bound on the size of a command without its value. */
const COMMAND_BYTES = 64 + KEY_BYTES_MAX
/** A single counter key. The machine's own reasons contain numbers from the entry, so their number is unbounded. */
const UNREADABLE = 'an entry that this version cannot read'
/** Folder of the map's snapshots, relative to the data folder. */
const FOLDER = 'kv'
/** A map that outgrows memory crashes every server, and again after each restart, because the data is the same. */
const MAX_BYTES_DEFAULT = 1024 * 1024 * 1024

/** Opens the map's storage and state machine for offline tools. */
export async function openMapGroup(
  world: Pick<World, 'files' | 'clock'>,
): Promise<StoredGroup<MapOutput> & { readonly machine: MapMachine }> {
  return {
    stream: STREAM,
    snapshots: await SnapshotStore.open(world, `${FOLDER}/snapshots`),
    machine: new MapMachine(),
    output: { changed: () => undefined, ignored: () => undefined },
  }
}

export interface ReplicatedMapSetup {
  readonly world: World
  readonly wal: WriteAheadLog
  readonly createLog: (recovered: RecoveredState) => ReplicatedLog
  readonly peers?: ReplicaPeers
  /** Called when a peer's snapshot has replaced the map. */
  readonly onReplaced?: () => void
  readonly onFailure?: (error: FenbuError) => void
  readonly replica?: ReplicaOptions
  /** Approximate memory of all entries, in bytes, above which puts are rejected. Default 1 GiB. */
  readonly maxBytes?: number
}

/** The result of a read, with the server's applied index. */
export interface MapReading {
  readonly entry: MapEntry | undefined
  readonly applied: number
}

/** One server's replica of the map. */
export class ReplicatedMap implements AsyncClosable {
  readonly replica: Replica<MapOutput>
  readonly #machine: MapMachine
  readonly #proposer: Proposer<MapResult>
  readonly #maxBytes: number

  private constructor(
    replica: Replica<MapOutput>,
    machine: MapMachine,
    proposer: Proposer<MapResult>,
    maxBytes: number,
  ) {
    this.replica = replica
    this.#machine = machine
    this.#proposer = proposer
    this.#maxBytes = maxBytes
  }

  /** Rejects with `CLUSTER_…`, `STORAGE_…` or `FILE_…` if the data cannot be used. */
  static async open(setup: ReplicatedMapSetup): Promise<ReplicatedMap> {
    const { world, wal, createLog, peers, onReplaced, onFailure, replica: options } = setup
    const machine = new MapMachine()
    const ignored = new Map<string, number>()
    let replica: Replica<MapOutput> | undefined
    const proposer = new Proposer<MapResult>(() => replica!, world.random.split('kv'))
    replica = await Replica.open<MapOutput>({
      world,
      wal,
      stream: STREAM,
      snapshots: await SnapshotStore.open(world, `${FOLDER}/snapshots`),
      createLog,
      machine,
      ignored,
      output: {
        changed: (ticket, result) => proposer.applied(ticket, result),
        ignored: () => void ignored.set(UNREADABLE, (ignored.get(UNREADABLE) ?? 0) + 1),
      },
      ...(peers && { peers }),
      ...(onReplaced && { onReplaced }),
      ...(onFailure && { onFailure }),
      ...(options && { options }),
    })
    return new ReplicatedMap(replica, machine, proposer, setup.maxBytes ?? MAX_BYTES_DEFAULT)
  }

  get appliedIndex(): number {
    return this.replica.appliedIndex
  }

  status(): LogStatus {
    return this.replica.status()
  }

  /**
   * Reads a key. `seen` is the highest applied index that the client has received from any server. Rejects with
   * `KV_UNAVAILABLE`.
   */
  async get(key: string, consistency: Consistency, seen = 0): Promise<MapReading> {
    try {
      if (consistency === 'linearizable') await this.replica.readBarrier()
      else if (consistency === 'sequential') await this.replica.hasApplied(seen)
    } catch (cause) {
      throw kvError('KV_UNAVAILABLE', errorMessage(cause), { cause })
    }
    return { entry: this.#machine.get(key), applied: this.appliedIndex }
  }

  /** `change.value` is copied. */
  change(change: MapChange, listener: ChangeListener): void {
    const bytes = COMMAND_BYTES + (change.type === 'put' ? change.value.length : 0)
    const { maxEntryBytes } = this.replica
    if (change.type === 'put' && this.#machine.bytes >= this.#maxBytes)
      listener.failed(
        kvError('KV_FULL', `the map has reached its limit of ${this.#maxBytes} bytes; delete keys first`),
      )
    else if (bytes > maxEntryBytes)
      listener.failed(
        kvError(
          'KV_VALUE_TOO_LARGE',
          `the value of ${change.key} is longer than ${maxEntryBytes - COMMAND_BYTES} bytes`,
        ),
      )
    else
      this.#proposer.propose(
        bytes,
        (entry, ticket) => writeMapCommand(entry, { ...change, ticket }),
        listener,
      )
  }

  close(): Promise<void> {
    return this.replica.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
