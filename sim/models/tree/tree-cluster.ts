import {
  type Call,
  type Cluster,
  checkLinearizability,
  type Host,
  mapEntry,
  type Run,
} from '../../simulator/index.ts'
import { RaftCluster } from '../raft/raft-cluster.ts'
import type { LogDisk } from '../replicated-log/log-disk.ts'
import { mapHistory } from '../replicated-log/map-history.ts'
import { type Row, TreeClient, type TreeWatch } from './tree-client.ts'
import { KEYS, LIVE, ROWS } from './tree-machine.ts'
import { TreeNode } from './tree-node.ts'
import type { TreeTypes } from './tree-types.ts'

/** Number of clients. */
export const SESSIONS = 4

/** A run of replicated coordination servers. It checks Raft's invariants and ZooKeeper's guarantees to clients. */
export class TreeCluster implements Cluster<TreeTypes>, TreeWatch {
  readonly #run: Run<TreeTypes>
  readonly #group: RaftCluster
  readonly #servers: TreeNode[] = []
  readonly #clients: readonly TreeClient[]
  readonly #rows: Row[] = []
  readonly #zxids = new Set<bigint>()

  constructor(run: Run<TreeTypes>) {
    this.#run = run
    this.#group = new RaftCluster({
      nodes: run.nodes,
      settings: run.settings,
      get nowMs() {
        return run.nowMs
      },
      violated: (invariant, detail) => run.violated(invariant, detail),
      saw: (counter) => run.saw(counter),
    })
    const { sessionTickMs } = run.settings
    this.#clients = Array.from(
      { length: SESSIONS },
      (_, client) => new TreeClient(this, sessionTickMs * (client % 2 === 0 ? 4 : 20)),
    )
  }

  get nowMs(): number {
    return this.#run.nowMs
  }

  violated(invariant: string, detail: string): void {
    this.#run.violated(invariant, detail)
  }

  saw(counter: string): void {
    this.#run.saw(counter)
  }

  row(): Row {
    const row = { name: `${this.#rows.length}`, asked: 0, answered: 0 }
    this.#rows.push(row)
    return row
  }

  wrote(zxid: bigint): void {
    if (this.#zxids.has(zxid)) this.violated('no zxid is given twice', `${zxid}`)
    this.#zxids.add(zxid)
  }

  emptyDisk(): LogDisk {
    return this.#group.emptyDisk()
  }

  start(host: Host<TreeTypes>, disk: LogDisk): TreeNode {
    const { sessionTickMs } = this.#run.settings
    const server = new TreeNode(host, sessionTickMs, this.#clients, (hostOfLog, machine) =>
      this.#group.start(hostOfLog, disk, machine),
    )
    this.#servers[host.node] = server
    return server
  }

  checkNode(node: number): void {
    this.#group.checkNode(node)
  }

  checkAll(): void {
    this.#group.checkAll()
    const digests = new Map<number, number>()
    for (const { appliedIndex, coordinator } of this.#servers) {
      const { machine } = coordinator
      const digest = machine.digest()
      if ((digests.get(appliedIndex) ?? digest) !== digest)
        this.violated('servers at the same index have the same state', `after entry ${appliedIndex}`)
      digests.set(appliedIndex, digest)
      const owned: string[] = []
      for (const { ephemerals } of machine.sessions()) for (const path of ephemerals) owned.push(path)
      const living = machine.tree.get(LIVE)!.childCount
      if (owned.length !== living || owned.some((path) => machine.tree.get(path) === undefined))
        this.violated('an ephemeral node is there if and only if its session is', `${owned} of ${living}`)
    }
  }

  isSettled(staysAway: (node: number) => boolean): boolean {
    return this.#group.isSettled(staysAway)
  }

  checkCalls(calls: readonly Call<TreeTypes>[]): void {
    const initial = KEYS.map((key, at) => ({
      askedAt: -2 * at - 2,
      answeredAt: -2 * at - 1,
      operation: { f: 'put', key, value: '' },
      outcome: 'executed' as const,
      value: 1,
    }))
    const onKeys = calls.filter(({ operation: { f } }) => f === 'get' || f === 'put' || f === 'cas')
    const found = checkLinearizability(mapHistory([...initial, ...onKeys]), mapEntry)
    if (found.verdict === 'illegal')
      this.violated(
        'writes and synced reads are linearizable',
        `${found.key}: ${found.operation.f} gave ${JSON.stringify(found.operation.result)}; it was ${found.states.join(' or ')}`,
      )
    this.#checkRows()
  }

  /** Checks that each connection's applied writes are a prefix of those sent, and include all acknowledged ones. */
  #checkRows(): void {
    const [newest] = [...this.#servers].sort((one, other) => other.appliedIndex - one.appliedIndex)
    const { tree } = newest!.coordinator.machine
    const isThere = (name: string, position: number): boolean =>
      tree.get(`${ROWS}/${name}-${position}`) !== undefined
    for (const { name, asked, answered } of this.#rows) {
      let length = 0
      while (isThere(name, length + 1)) length++
      const there = Array.from({ length: asked }, (_, at) => isThere(name, at + 1))
      if (there.lastIndexOf(true) >= length)
        this.violated('the writes of a connection have no gap', `row ${name}: ${there}`)
      if (length < answered)
        this.violated('what was answered is there', `row ${name}: ${length} of ${answered}`)
      if (length > 0 && length < asked) this.saw('row cut short')
    }
  }
}
