import { type FenbuError, isFenbuError, shownError, type World } from '../../platform/base/index.ts'
import type { Service } from '../../platform/host/index.ts'
import type { Members, NodeId } from '../../protocols/consensus/index.ts'
import type { ClusterNode } from '../cluster/peers/index.ts'
import type { CpReplicaSetup, DataServer } from '../data-sets/index.ts'
import { AP_STREAM, DATA_GROUP, dataService } from '../data-sets/internal.ts'
import { serverError } from '../errors.ts'
import type { ResolvedServerOptions } from '../options.ts'
import type { WriteAheadLog } from '../storage/index.ts'
import { LocalLog } from '../storage/internal.ts'

interface DataSetsSetup {
  readonly world: World
  readonly wal: WriteAheadLog
  readonly nodeId: string
  /** A new member knows it once it has joined. */
  readonly clusterId: () => string
  readonly onFailure: (error: FenbuError) => void
}

/** The parts of a cluster member that its data sets need. */
interface Membership {
  readonly node: ClusterNode
  readonly agreementOf: (firstMembers: Members | undefined) => Pick<CpReplicaSetup, 'peers' | 'createLog'>
  /** The members as far as this server knows them, without a quorum. */
  readonly members: () => Members
  readonly onProblem: (problem: string) => void
}

/** The CP and AP data sets of a server. A standalone server that has none loads their code for its first client. */
export class ServerDataSets {
  readonly #options: ResolvedServerOptions
  readonly #setup: DataSetsSetup
  #users: readonly string[] | undefined
  #server: DataServer | undefined
  #opening: Promise<DataServer> | undefined

  constructor(options: ResolvedServerOptions, setup: DataSetsSetup) {
    this.#options = options
    this.#setup = setup
    this.setUsers(options.coordination)
  }

  /** Data sets have the users of coordination. */
  setUsers({ requireAuth, superDigest }: ResolvedServerOptions['coordination']): void {
    this.#users = requireAuth && [...requireAuth, ...(superDigest ? [superDigest] : [])]
    if (this.#users) this.#server?.setUsers(this.#users)
  }

  /** Approximate memory of the data sets, and its limit. */
  get usage(): { readonly bytes: number; readonly maxBytes: number } {
    return { bytes: this.#server?.bytes ?? 0, maxBytes: this.#options.kv.maxBytes }
  }

  /** The replicas that are open. A replica that is not open has acknowledged nothing. */
  get replicas(): Pick<DataServer, 'cp' | 'ap'> {
    return { cp: this.#server?.cp, ap: this.#server?.ap }
  }

  service(): Service {
    return dataService(() => (this.#options.cluster ? this.#created() : this.#openStandalone()))
  }

  /** Opens the stored data sets of a standalone server, so that their TTLs run and damage shows at start-up. */
  async openStored(): Promise<void> {
    const streams = this.#setup.wal.streamNames()
    if (streams.includes(DATA_GROUP) || streams.includes(AP_STREAM)) await this.#openStandalone()
  }

  /** Opens the AP replica, which needs no other member, and the CP replica once all members support it. */
  async join({ node, agreementOf, members, onProblem }: Membership): Promise<void> {
    const { ApReplica, CpReplica } = await import('../data-sets/index.ts')
    const server = await this.#created()
    const all = () => {
      const { voters, outgoing, learners } = members()
      return [...voters, ...outgoing, ...learners]
    }
    server.ap = await ApReplica.open({
      ...this.#setup,
      cluster: { peers: node.peers, members: all, onProblem },
    })
    node.openWhenSupported(DATA_GROUP, async (firstMembers) => {
      server.cp = await CpReplica.open({ ...this.#setup, ...agreementOf(firstMembers) })
      return server.cp.replica
    })
  }

  async resign(): Promise<void> {
    await this.#server?.cp?.replica.resign()
  }

  async close(): Promise<void> {
    await this.#opening?.catch(() => undefined)
    await this.#server?.close()
  }

  async #created(): Promise<DataServer> {
    const { DataServer } = await import('../data-sets/index.ts')
    const { world, clusterId } = this.#setup
    const { maxBytes } = this.#options.kv
    this.#server ??= new DataServer({ world, users: this.#users, maxBytes, clusterId })
    return this.#server
  }

  #openStandalone(): Promise<DataServer> {
    this.#opening ??= this.#openLocalReplicas().catch((cause: unknown) => {
      const error = isFenbuError(cause)
        ? cause
        : serverError('SERVER_DIED', `the data sets cannot be opened: ${shownError(cause)}`, { cause })
      this.#setup.onFailure(error)
      throw error
    })
    return this.#opening
  }

  async #openLocalReplicas(): Promise<DataServer> {
    const { ApReplica, CpReplica } = await import('../data-sets/index.ts')
    const server = await this.#created()
    const id = this.#setup.nodeId as NodeId
    server.cp = await CpReplica.open({
      ...this.#setup,
      createLog: (recovered) => new LocalLog(id, recovered),
    })
    await server.cp.replica.readBarrier()
    server.ap = await ApReplica.open(this.#setup)
    return server
  }
}
