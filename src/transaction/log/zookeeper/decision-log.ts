import { randomUUID } from 'node:crypto'
import type { CoordinationClient } from '../../../coordination/shared.ts'
import { unlessCode } from '../../../platform/base/index.ts'
import { txError } from '../../../sql/internal.ts'
import type {
  CommitRecord,
  CoordinatorInfo,
  CoordinatorLease,
  DecisionLog,
  DecisionLogView,
} from '../decision-log.ts'
import { isReusable, newCoordinatorId, nextEpoch } from '../epochs.ts'
import type { SagaLog } from '../saga-log.ts'
import { decidedIn, decisionPath, type LeaseData, ZooKeeperLease } from './lease.ts'
import {
  CAS_FAILED,
  DECISIONS,
  encoded,
  HOLDERS,
  inBatches,
  type JsonNode,
  LogTree,
  NO_DATA,
  ROUNDS_MAX,
} from './log-tree.ts'
import { ZooKeeperSagaLog } from './saga-log.ts'

interface LeaseNode extends JsonNode<LeaseData> {
  readonly lives: boolean
  /** The lease begins in the future, so the clock was set back. */
  readonly isAhead: boolean
}

/** The leases at one time of the servers' clock. */
interface Leases {
  readonly nodes: readonly LeaseNode[]
  readonly nowMs: number
}

type Change = Parameters<CoordinationClient['multi']>[0][number]

/** The decision log in znodes, replicated to a majority of fenbu or ZooKeeper servers (ADR 120). */
export class ZooKeeperDecisionLog implements DecisionLog, DecisionLogView {
  readonly sagas: SagaLog
  readonly #tree: LogTree
  readonly #databases: readonly string[]
  readonly #leaseMs: number

  private constructor(tree: LogTree, databases: readonly string[], leaseMs: number) {
    this.sagas = new ZooKeeperSagaLog(tree, leaseMs)
    this.#tree = tree
    this.#databases = databases
    this.#leaseMs = leaseMs
  }

  /** Opens the log for a process that has these databases. Creates it if needed. */
  static async open(
    to: string | CoordinationClient,
    databases: readonly string[],
    leaseMs: number,
  ): Promise<ZooKeeperDecisionLog> {
    const tree = await LogTree.open(to)
    try {
      await tree.create()
      return new ZooKeeperDecisionLog(tree, databases, leaseMs)
    } catch (error) {
      await tree.close()
      throw error
    }
  }

  /** Does not create the log, so that a misspelled path does not look like an empty log. */
  static async view(to: string | CoordinationClient): Promise<DecisionLogView> {
    return new ZooKeeperDecisionLog(await LogTree.open(to), [], 0)
  }

  async acquire(): Promise<CoordinatorLease> {
    const { nodes, nowMs } = await this.#acquirable()
    for (const node of nodes.filter(({ value }) => isReusable(value.office, value.epoch, nowMs))) {
      const lease = await this.#takeOver(node, nowMs)
      if (lease) return lease
    }

    const id = newCoordinatorId()
    return this.#createLease(id, nowMs, { type: 'create', path: `${DECISIONS}/${id}`, data: NO_DATA })
  }

  async acquireExpired(
    names: readonly string[],
    own: readonly string[],
  ): Promise<readonly CoordinatorLease[]> {
    const acquired: CoordinatorLease[] = []
    const { nodes, nowMs } = await this.#acquirable()
    for (const node of nodes) {
      const { office: id, leaseMs } = node.value
      const isWanted = !own.includes(id) && (leaseMs !== null || names.includes(id))
      const lease = isWanted && (await this.#takeOver(node, nowMs))
      if (lease) acquired.push(lease)
    }
    return acquired
  }

  async known(names: readonly string[]): Promise<readonly string[]> {
    const { children } = await this.#tree.upToDate(() => this.#tree.client.children(DECISIONS))
    return names.filter((name) => children.includes(name))
  }

  async coordinators(databases: readonly string[]): Promise<readonly CoordinatorInfo[]> {
    return (await this.#leases()).nodes.map(({ value, lives }) => ({
      name: value.office,
      epoch: value.epoch,
      lives,
      isFinished: value.leaseMs === null,
      missing: value.databases.filter((each) => !databases.includes(each)),
    }))
  }

  async forgetIdentity(database: string, gone: readonly string[]): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      let isDone = true
      for (const { name, value, version, lives } of (await this.#leases()).nodes) {
        const isKept = (each: string): boolean =>
          !gone.includes(each) && (lives || !each.startsWith(`${database}@`))
        if (value.databases.every(isKept)) continue

        // An expired lease gets the duration 0, because the write would otherwise restart it.
        const leaseMs = lives || value.leaseMs === null ? value.leaseMs : 0
        const data = encoded({ ...value, databases: value.databases.filter(isKept), leaseMs })
        const written = this.#tree.client.set(`${HOLDERS}/${name}`, data, { version })
        if ((await unlessCode(written, ...CAS_FAILED)) === undefined) isDone = false
      }
      if (isDone) return
    }
    throw txError(
      'TX_UNAVAILABLE',
      'the coordinator leases in the decision log change faster than they can be written',
    )
  }

  decided(coordinator: string): Promise<readonly CommitRecord[]> {
    return decidedIn(this.#tree, coordinator)
  }

  async committed(transactions: readonly string[]): Promise<readonly string[]> {
    const found = await this.#tree.upToDate(() =>
      inBatches(transactions, (each) => this.#tree.client.exists(decisionPath(each))),
    )
    return transactions.filter((_, at) => found[at] !== undefined)
  }

  get answers(): number {
    return this.#tree.client.receivedAtMs
  }

  close(): Promise<void> {
    return this.#tree.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Reads one lease per coordinator. Retries after a concurrent takeover: a missing id would seem to belong to another
   * log.
   */
  #leases(): Promise<Leases> {
    return this.#tree.upToDate(async (nowMs) => {
      for (let round = 0; round < ROUNDS_MAX; round++) {
        const nodes = await this.#tree.readAll<LeaseData>(HOLDERS)
        if (nodes.includes(undefined)) continue
        const found = nodes.filter((node) => node !== undefined)
        return { nodes: found.map((node) => withLiveness(node, nowMs)), nowMs }
      }
      throw txError(
        'TX_UNAVAILABLE',
        'the coordinator leases in the decision log change faster than they can be read',
      )
    })
  }

  /** Only a process that has all databases of a coordinator can recover it. */
  async #acquirable(): Promise<Leases> {
    const { nodes, nowMs } = await this.#leases()
    // Rewriting such a lease restarts it from now.
    for (const { name, value, version } of nodes.filter(({ isAhead }) => isAhead))
      await unlessCode(
        this.#tree.client.set(`${HOLDERS}/${name}`, encoded(value), { version }),
        ...CAS_FAILED,
      )
    const free = nodes.filter(
      ({ value, lives }) => !lives && value.databases.every((each) => this.#databases.includes(each)),
    )
    return { nodes: free, nowMs }
  }

  /** Undefined if another process acquired the lease first, or its owner has renewed it. */
  #takeOver({ name, value, version }: LeaseNode, nowMs: number): Promise<CoordinatorLease | undefined> {
    const deletion = { type: 'delete', path: `${HOLDERS}/${name}`, version } as const
    const epoch = nextEpoch(value.office, value.epoch, nowMs)
    return unlessCode(this.#createLease(value.office, epoch, deletion), ...CAS_FAILED)
  }

  async #createLease(id: string, epoch: number, precondition: Change): Promise<CoordinatorLease> {
    // A random name, because versions repeat in a tree that was restored from a backup.
    const path = `${HOLDERS}/${randomUUID()}`
    const data = { office: id, epoch, databases: this.#databases, leaseMs: this.#leaseMs }
    await this.#tree.client.multi([precondition, { type: 'create', path, data: encoded(data) }])
    return ZooKeeperLease.read(this.#tree, path, data)
  }
}

function withLiveness(node: JsonNode<LeaseData>, nowMs: number): LeaseNode {
  const leaseMs = node.value.leaseMs ?? 0
  const lives = leaseMs > 0 && nowMs < node.changedMs + leaseMs
  return { ...node, lives, isAhead: lives && nowMs < node.changedMs - leaseMs }
}
