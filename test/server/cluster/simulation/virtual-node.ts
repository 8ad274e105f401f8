import {
  seededRandom,
  VirtualDisk,
  VirtualProcess,
  type VirtualTime,
} from '../../../../sim/simulator/index.ts'
import type { ByteStream, FenbuError, World } from '../../../../src/platform/base/index.ts'
import { type Address, Connection, type Service } from '../../../../src/platform/host/index.ts'
import type {
  Member,
  Members,
  NodeId,
  RecoveredState,
  ReplicatedLog,
} from '../../../../src/protocols/consensus/index.ts'
import type { Replica, ReplicaOptions, ReplicaPeers } from '../../../../src/server/cluster/index.ts'
import { networkPeers, Peers } from '../../../../src/server/cluster/peers/index.ts'
import type { ConsensusName } from '../../../../src/server/index.ts'
import { CONSENSUS_PROTOCOLS } from '../../../../src/server/member/consensus-protocols.ts'
import type { WriteAheadLogOptions } from '../../../../src/server/storage/index.ts'
import { WriteAheadLog } from '../../../../src/server/storage/write-ahead-log.ts'

const CLUSTER = { clusterId: 'c'.repeat(32), secret: 'the secret of the cluster' }

const LOG_OPTIONS: WriteAheadLogOptions = {
  segmentBytes: 64 * 1024,
  maxBatchBytes: 16 * 1024,
  maxLogBytes: 24 * 64 * 1024,
  minFreeBytes: 64 * 1024,
}

/** What comes in one message must fit into one batch of the log. */
const CONSENSUS_OPTIONS = { maxMessageBytes: 8 * 1024 }

/** The network between the nodes, whose links the cluster can cut. */
export interface Routes {
  listen(address: Address, accept: (stream: ByteStream) => void): void
  unlisten(address: Address): void
  connect(from: NodeId, address: Address): ByteStream
}

export interface NodePlan {
  readonly consensus: ConsensusName
  readonly snapshotAfterEntries: number
  readonly firstMembers: Members | undefined
  readonly failed: (error: unknown) => void
}

/** The dependencies that every part of a server is opened with. */
export interface PartSetup {
  readonly world: World
  readonly wal: WriteAheadLog
  readonly peers: ReplicaPeers
  readonly createLog: (recovered: RecoveredState) => ReplicatedLog
  readonly onFailure: (error: FenbuError) => void
  readonly replica: ReplicaOptions
}

export interface Part {
  readonly replica: Pick<Replica<never>, 'status' | 'appliedIndex' | 'digest' | 'readBarrier'>
  /** For clients, at the node's port 2. */
  service?(): Service
}

/** A simulated server: the shipped code on a virtual disk and network that can fail. */
export abstract class VirtualNode<P extends Part = Part> {
  readonly member: Member
  readonly disk: VirtualDisk
  readonly #time: VirtualTime
  readonly #ways: Routes
  readonly #plan: NodePlan
  readonly #seed: string
  #process: VirtualProcess | undefined
  #starts = 0
  #streams: ByteStream[] = []
  /** Undefined while it is down, or has not recovered yet. */
  part: P | undefined
  peers: Peers | undefined

  constructor(member: Member, seed: string, time: VirtualTime, ways: Routes, plan: NodePlan) {
    this.member = member
    this.#time = time
    this.#ways = ways
    this.#plan = plan
    this.#seed = `${seed} ${member.id}`
    this.disk = new VirtualDisk(time, seededRandom(`${this.#seed} disk`), { capacityBytes: 2 ** 26 })
  }

  protected abstract openPart(setup: PartSetup): Promise<P>

  /** Something has failed that a server stops for. */
  protected failed(error: unknown): void {
    this.#plan.failed(error)
  }

  /** Where the part keeps its snapshots. */
  protected abstract readonly snapshots: string

  get isUp(): boolean {
    return this.#process !== undefined
  }

  /** Starts, and goes on to recover in its own time. */
  start(): void {
    const process = new VirtualProcess(
      this.#time,
      this.disk,
      seededRandom(`${this.#seed} life ${this.#starts++}`),
    )
    this.#process = process
    this.#open(process).catch((error: unknown) => {
      if (process.isAlive) this.failed(error)
    })
  }

  /** As kill -9; what was written stays in the page cache, unless the power goes too. */
  kill(cutsPower: boolean): void {
    this.#process?.kill()
    this.#process = undefined
    this.part = undefined
    this.peers = undefined
    this.#ways.unlisten(addressOf(this.member))
    this.#ways.unlisten(clientAddressOf(this.member))
    for (const stream of this.#streams.splice(0)) stream.destroy()
    if (cutsPower) this.disk.powerCut()
  }

  /** All files as a backup would have them; the server is down. */
  copyOfDisk(): ReadonlyMap<string, Uint8Array> {
    const paths = this.#folders.flatMap((folder) => this.disk.list(folder).map((name) => `${folder}/${name}`))
    return new Map(paths.map((path) => [path, this.disk.contents(path)!]))
  }

  /** The disk is exchanged for one with these files. */
  putBack(files: ReadonlyMap<string, Uint8Array>): void {
    for (const folder of this.#folders)
      for (const name of this.disk.list(folder)) this.disk.folder(folder)!.change([name, undefined])
    for (const [path, bytes] of files) this.disk.place(path, bytes)
  }

  /** A tool works on the disk; the server is down. */
  async withLog(work: (world: World, wal: WriteAheadLog) => Promise<void>): Promise<void> {
    const process = new VirtualProcess(this.#time, this.disk, seededRandom(`${this.#seed} tool`))
    const wal = await WriteAheadLog.open(process.world, 'log', LOG_OPTIONS)
    await work(process.world, wal)
    await wal.close()
    process.kill()
  }

  get #folders(): readonly string[] {
    return ['log', this.snapshots]
  }

  async #open(process: VirtualProcess): Promise<void> {
    const { world } = process
    const { id } = this.member
    const wal = await WriteAheadLog.open(world, 'log', LOG_OPTIONS)
    const peers = new Peers({
      world: {
        clock: world.clock,
        unrefTimers: world.timers,
        random: world.random,
        connect: (address) => this.#held(process, this.#ways.connect(id, address)),
      },
      identity: { clusterId: CLUSTER.clusterId, nodeId: id, incarnation: '1' },
      address: this.member.address,
      credentials: { secret: CLUSTER.secret },
      written: () => wal.status().batches,
      onStaleData: (error) => this.failed(error),
      catchUp: async () => {
        if (!this.part) throw new Error('the node has not recovered yet')
        await this.part.replica.readBarrier()
      },
      options: { pingMs: 100, idleTimeoutMs: 600, connectTimeoutMs: 200, reconnectMsMax: 100 },
    })
    // As in a real server, peers can connect while it is still recovering.
    this.#listen(process, addressOf(this.member), peers.service())
    const { consensus, snapshotAfterEntries, firstMembers } = this.#plan
    const { codec, createLog } = CONSENSUS_PROTOCOLS[consensus]
    const part = await this.openPart({
      world,
      wal,
      peers: networkPeers(peers, codec),
      createLog: (recovered) =>
        createLog(
          { id, incarnation: world.random.uint32(), options: CONSENSUS_OPTIONS, firstMembers },
          recovered,
        ),
      onFailure: (error) => this.failed(error),
      replica: { snapshotAfterEntries },
    })
    if (!process.isAlive) return
    this.part = part
    this.peers = peers
    const service = part.service?.()
    if (service) this.#listen(process, clientAddressOf(this.member), service)
  }

  #listen(process: VirtualProcess, address: Address, service: Service): void {
    this.#ways.listen(address, (stream) => this.#accept(process, stream, service))
  }

  #accept(process: VirtualProcess, stream: ByteStream, service: Service): void {
    const { clock, timers } = process.world
    const connection = new Connection(this.#held(process, stream), service.protocol, {}, undefined, {
      clock,
      unrefTimers: timers,
    })
    connection.start(service.accept(connection))
  }

  /** A process that is dead has no sockets. */
  #held(process: VirtualProcess, stream: ByteStream): ByteStream {
    if (process.isAlive) this.#streams.push(stream)
    else stream.destroy()
    return stream
  }
}

export function addressOf({ address }: Member): Address {
  const [host = '', port = ''] = address.split(':')
  return { host, port: Number(port) }
}

/** Where clients find it. */
export function clientAddressOf(member: Member): Address {
  return { ...addressOf(member), port: 2 }
}

export function memberOf(name: string): Member {
  return { id: name as NodeId, address: `${name}:1` }
}
