import { type ParticipantRecord, twoPhaseCommit } from '../../../src/protocols/atomic-commit/index.ts'
import type { Cluster, Host, Run } from '../../simulator/index.ts'
import { checkStock, DOUBT_MS } from '../atomic-commit/commit-cluster.ts'
import { CommitDisk } from '../atomic-commit/commit-disk.ts'
import type { CommitTypes } from '../atomic-commit/commit-types.ts'
import { CommitInvariants } from '../atomic-commit/invariants.ts'
import { idOf } from '../atomic-commit/node-ids.ts'
import { ParticipantDriver } from '../atomic-commit/participant-driver.ts'
import { SimulatedHost } from '../atomic-commit/simulated-host.ts'
import { INITIAL_COUNT, Stock } from '../atomic-commit/stock.ts'
import { branchesOf, ITEMS } from '../atomic-commit/transfer.ts'
import { RaftCluster, type RaftTypes } from '../raft/raft-cluster.ts'
import { SharedLogDisk } from './shared-log-disk.ts'
import { SharedLogNode } from './shared-log-node.ts'
import type { SharedLogTypes } from './shared-log-types.ts'

/** One run. It checks Raft's invariants for the shared log, and those of atomic commit across coordinator changes. */
export class SharedLogCluster implements Cluster<SharedLogTypes> {
  readonly #run: Run<SharedLogTypes>
  readonly #group: RaftCluster
  readonly #invariants: CommitInvariants
  readonly #nodes: SharedLogNode[] = []
  /** Counts the starts of each node. */
  readonly #incarnations: number[]

  constructor(run: Run<SharedLogTypes>) {
    const participants = Array.from({ length: run.nodes }, (_, node) => idOf('participant', node))
    this.#run = run
    this.#group = new RaftCluster(run as Run as Run<RaftTypes>)
    this.#invariants = new CommitInvariants(participants, (...violation) => run.violated(...violation))
    this.#incarnations = participants.map(() => 0)
  }

  emptyDisk(): SharedLogDisk {
    return new SharedLogDisk(this.#group.emptyDisk(), new CommitDisk(Array(ITEMS).fill(INITIAL_COUNT)))
  }

  start(host: Host<SharedLogTypes>, disk: SharedLogDisk): SharedLogNode {
    const { node } = host
    const run = this.#run
    this.#incarnations[node]!++
    this.#nodes[node] = new SharedLogNode(host, {
      nodes: run.nodes,
      invariants: this.#invariants,
      startLog: (hostOfLog, machine) => this.#group.start(hostOfLog, disk.log, machine),
      startParticipant: (hostOfParticipant) => this.#startParticipant(hostOfParticipant, disk.own),
      branchesOf: (transfer) => branchesOf(transfer, this.#incarnations),
      saw: (counter) => run.saw(counter),
    })
    return this.#nodes[node]
  }

  checkNode(node: number): void {
    this.#group.checkNode(node)
  }

  checkAll(): void {
    this.#group.checkAll()
  }

  isSettled(staysAway: (node: number) => boolean): boolean {
    return this.#group.isSettled(staysAway) && this.#nodes.every(({ unfinished }) => unfinished.length === 0)
  }

  checkCalls(): void {
    checkStock(this.#run, this.#nodes)
  }

  #startParticipant(host: Host<CommitTypes>, disk: CommitDisk): ParticipantDriver {
    const id = idOf('participant', host.node)
    const note = (records: readonly ParticipantRecord[]): void => {
      for (const record of records) this.#invariants.prepared(id, record)
    }
    note(disk.participant)
    disk.watcher = ({ side, records }) => {
      if (side === 'participant') note(records)
    }
    const core = twoPhaseCommit.participant({
      id,
      incarnation: this.#incarnations[host.node]!,
      records: disk.participant,
      options: { doubtMs: DOUBT_MS },
    })
    const site = new SimulatedHost<ParticipantRecord>(host, 'participant')
    const stock = Stock.recovered(disk.counts, disk.participant)
    return site.runs(new ParticipantDriver(id, core, stock, site, this.#invariants))
  }
}
