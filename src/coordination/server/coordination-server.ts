import { createHash } from 'node:crypto'
import type { FenbuError, World } from '../../base/index.ts'
import { Replica, type ReplicaOptions, type ReplicaPeers, type StoredGroup } from '../../cluster/index.ts'
import type { NodeId, RecoveredState, ReplicatedLog } from '../../consensus/index.ts'
import type { Service } from '../../host/index.ts'
import { packageVersion } from '../../installation/index.ts'
import { SnapshotStore, WriteAheadLog } from '../../storage/index.ts'
import { LocalLog } from '../../storage/internal.ts'
import {
  CoordinationMachine,
  type CoordinationOutput,
  type CoordinationServerOptions,
  Coordinator,
  type CoordinatorWorld,
  resolveServerOptions,
  type ServerReport,
} from '../core/index.ts'
import { ReplicaAccess } from './replica-access.ts'
import { zookeeperService } from './service.ts'

const STREAM = 'coordination'

export interface CoordinationServerSetup {
  readonly world: World
  /** Below the root of the world's files; snapshots go here, and the log if no other is given. */
  readonly folder: string
  /** A log that is shared with others; it stays open when the server closes. */
  readonly wal?: WriteAheadLog
  /** This server's name in its own log. Default `local`. */
  readonly nodeId?: string
  /** Makes it one of several that keep the same tree. */
  readonly cluster?: CoordinationCluster
  /** Told once if the disk failed or applying did: the process must stop, since nothing can be acknowledged. */
  readonly onFailure?: (error: FenbuError) => void
  readonly options?: CoordinationServerOptions
  readonly replica?: ReplicaOptions
}

export interface CoordinationCluster {
  readonly peers: ReplicaPeers
  /** The log that all members agree on, from what this one has of it on its disk. */
  readonly createLog: (recovered: RecoveredState) => ReplicatedLog
}

/** What the tree is made of on disk, for whoever works on it while no server does. */
export async function openCoordinationGroup(
  world: Pick<World, 'files' | 'clock'>,
  folder: string,
): Promise<StoredGroup<CoordinationOutput>> {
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
 * A coordination server, alone or one of several: the machine, its log on disk, and the ZooKeeper protocol in front. It
 * listens nowhere by itself: put `service()` on a `Listener`, and close that first, so that what was accepted is answered.
 * Sessions, their ephemeral nodes and zxids go on where they were when it is opened again.
 */
export class CoordinationServer {
  readonly #coordinator: Coordinator
  /** This server's copy of the log and of what it led to. */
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
   * Recovers what was acknowledged and grants every session its full time from now. One of a cluster serves clients as soon
   * as it has heard from a leader. Rejects with `OPTION_…`, and with `STORAGE_…`, `CLUSTER_…` or `FILE_…` if the data cannot
   * be used.
   */
  static async open(setup: CoordinationServerSetup): Promise<CoordinationServer> {
    const options = resolveServerOptions(setup.options)
    const { world, folder, cluster } = setup
    const wal = setup.wal ?? (await WriteAheadLog.open(world, `${folder}/log`))
    const ownLog = setup.wal ? undefined : wal
    let coordinator: Coordinator | undefined
    try {
      const snapshots = await SnapshotStore.open(world, `${folder}/snapshots`)
      const access = new ReplicaAccess(world, cluster !== undefined)
      const shared = new Coordinator(coordinatorWorld(world), access, options, packageVersion())
      coordinator = shared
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

  /** The same for a server that is opened later: until then clients are sent away. */
  static serviceOf(server: () => CoordinationServer | undefined): Service {
    const coordinatorOf = (present: CoordinationServer): Coordinator => present.#coordinator
    return zookeeperService(() => {
      const present = server()
      return present && coordinatorOf(present)
    })
  }

  /** What `srvr` says. */
  status(): ServerReport {
    return this.#coordinator.report()
  }

  /** Stops taking requests and writes what is under way. Sessions are kept. Closing twice is fine. */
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
  }
}
