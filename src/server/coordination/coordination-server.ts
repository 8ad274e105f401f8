import { createHash } from 'node:crypto'
import type { FenbuError, World } from '../../platform/base/index.ts'
import { limitForHeap, type Service, verifyPasswordHash } from '../../platform/host/index.ts'
import { PACKAGE_VERSION } from '../../platform/installation/index.ts'
import { log } from '../../platform/telemetry/index.ts'
import type { NodeId, RecoveredState, ReplicatedLog } from '../../protocols/consensus/index.ts'
import { Replica, type ReplicaOptions, type ReplicaPeers, type StoredGroup } from '../cluster/index.ts'
import { LocalLog, SnapshotStore, WriteAheadLog } from '../storage/internal.ts'
import {
  COORDINATION_SERVER_DEFAULTS,
  CoordinationMachine,
  type CoordinationOutput,
  type CoordinationServerOptions,
  Coordinator,
  type CoordinatorWorld,
  resolveServerOptions,
  type ServerFacts,
  type ServerReport,
} from './core/index.ts'
import { ReplicaAccess } from './replica-access.ts'
import { zookeeperService } from './service.ts'

const STREAM = 'coordination'

export interface CoordinationServerSetup {
  readonly world: World
  /** Folder for the snapshots, and for the log unless `wal` is given. Relative to the root of the world's files. */
  readonly folder: string
  /** A log that is shared with others; it stays open when the server closes. */
  readonly wal?: WriteAheadLog
  /** This server's name in its own log. Default `local`. */
  readonly nodeId?: string
  /** Makes this server a member of a cluster. */
  readonly cluster?: CoordinationCluster
  /**
   * Called once if the disk fails or an entry cannot be applied. The process must stop, because nothing can be
   * acknowledged.
   */
  readonly onFailure?: (error: FenbuError) => void
  /** True if the clients of the stored sessions have ended with this standalone server's last process. */
  readonly hasLostClients?: boolean
  readonly facts?: ServerFacts
  readonly options?: CoordinationServerOptions
  readonly replica?: ReplicaOptions
}

export interface CoordinationCluster {
  readonly peers: ReplicaPeers
  /** Creates the replicated log from this member's recovered state. */
  readonly createLog: (recovered: RecoveredState) => ReplicatedLog
}

/** Opens the tree's storage and state machine for offline tools. */
export async function openCoordinationGroup(
  world: Pick<World, 'files' | 'clock'>,
  folder: string,
): Promise<StoredGroup<CoordinationOutput> & { readonly machine: CoordinationMachine }> {
  const ignore = (): void => undefined
  return {
    stream: STREAM,
    snapshots: await SnapshotStore.open(world, `${folder}/snapshots`),
    machine: new CoordinationMachine(),
    output: {
      changed: ignore,
      replied: ignore,
      refused: ignore,
      sessionOpened: ignore,
      sessionResumed: ignore,
      sessionRefused: ignore,
      sessionClosed: ignore,
      ignored: ignore,
    },
  }
}

/**
 * A coordination server, standalone or in a cluster: the state machine, its log, and the ZooKeeper protocol. It opens
 * no port: put `service()` on a `Listener`, and close the listener first so that accepted requests are answered.
 * Sessions, ephemeral nodes and zxids survive a restart.
 */
export class CoordinationServer {
  readonly #coordinator: Coordinator
  /** This server's replica of the log and the state. */
  readonly replica: Replica<CoordinationOutput>
  readonly #ownLog: WriteAheadLog | undefined
  #closing: Promise<void> | undefined

  private constructor(
    coordinator: Coordinator,
    replica: Replica<CoordinationOutput>,
    ownLog: WriteAheadLog | undefined,
  ) {
    this.#coordinator = coordinator
    this.replica = replica
    this.#ownLog = ownLog
  }

  /**
   * Recovers the acknowledged state and grants every session a full timeout. A cluster member serves clients once it
   * has reached a leader. Rejects with `OPTION_…`, or with `STORAGE_…`, `CLUSTER_…` or `FILE_…` if the data cannot be
   * used.
   */
  static async open(setup: CoordinationServerSetup): Promise<CoordinationServer> {
    const options = resolveServerOptions(setup.options, defaultsForHeap())
    const { world, folder, cluster } = setup
    const wal = setup.wal ?? (await WriteAheadLog.open(world, `${folder}/log`))
    const ownLog = setup.wal ? undefined : wal
    let coordinator: Coordinator | undefined
    try {
      const snapshots = await SnapshotStore.open(world, `${folder}/snapshots`)
      const access = new ReplicaAccess(world, cluster !== undefined)
      const shared = new Coordinator(coordinatorWorld(world), access, options, PACKAGE_VERSION)
      coordinator = shared
      shared.facts = setup.facts ?? {}
      shared.loginRefused = (client, reason) =>
        log('login.refused', { protocol: 'zookeeper', client, reason })
      shared.connectionRefused = (client, reason) => log('zookeeper.connection.closed', { client, reason })
      const replica = await Replica.open<CoordinationOutput>({
        world,
        wal,
        stream: STREAM,
        snapshots,
        createLog:
          cluster?.createLog ?? ((recovered) => new LocalLog((setup.nodeId ?? 'local') as NodeId, recovered)),
        ...(cluster && { peers: cluster.peers }),
        machine: shared.machine,
        output: shared,
        onReplaced: () => shared.replaced(),
        onReport: (data) => shared.reported(data),
        ...(setup.onFailure && { onFailure: setup.onFailure }),
        ...(setup.replica && { options: setup.replica }),
      })
      access.replica = replica
      if (!cluster) await replica.readBarrier()
      shared.start(!cluster)
      if (setup.hasLostClients) shared.endSessions()
      return new CoordinationServer(coordinator, replica, ownLog)
    } catch (error) {
      coordinator?.stop()
      await ownLog?.close()
      throw error
    }
  }

  /** The ZooKeeper protocol, for a listener of its own or one that serves other protocols too. */
  service(): Service {
    return zookeeperService(() => this.#coordinator)
  }

  /** Like `service`, for a server that opens later. Until then clients are disconnected. */
  static serviceOf(server: () => CoordinationServer | undefined): Service {
    const coordinatorOf = (present: CoordinationServer): Coordinator => present.#coordinator
    return zookeeperService(() => {
      const present = server()
      return present && coordinatorOf(present)
    })
  }

  /** Takes the users of these options, and closes the connections of those that were removed. @internal */
  setUsers(options: CoordinationServerOptions): void {
    this.#coordinator.setUsers(resolveServerOptions(options))
  }

  /** False while a cluster member has no contact with a leader that a majority confirms. */
  get isServing(): boolean {
    return this.#coordinator.isServing
  }

  /** True while writes that grow the tree are refused. */
  get isTreeFull(): boolean {
    return this.#coordinator.isTreeFull
  }

  get maxTreeBytes(): number {
    return this.#coordinator.options.maxTreeBytes
  }

  /** The status that `srvr` reports. */
  status(): ServerReport {
    return this.#coordinator.report()
  }

  /** Stops accepting requests and finishes the writes in flight. Sessions are kept. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#coordinator.stop()
    await this.replica.close()
    await this.#ownLog?.close()
  }
}

function coordinatorWorld({ clock, timers, random }: World): CoordinatorWorld {
  return {
    clock,
    timers,
    random,
    soon: (action) => void setImmediate(action),
    sha1: (bytes) => createHash('sha1').update(bytes).digest('base64'),
    verifyPassword: verifyPasswordHash,
  }
}

/** The tree is outside the heap, so its limit does not follow it. */
function defaultsForHeap(): typeof COORDINATION_SERVER_DEFAULTS {
  const d = COORDINATION_SERVER_DEFAULTS
  return {
    ...d,
    maxAllWatchBytes: limitForHeap(d.maxAllWatchBytes, 16),
    maxSessions: limitForHeap(d.maxSessions, 16_384),
  }
}
