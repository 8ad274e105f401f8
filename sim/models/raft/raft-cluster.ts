import {
  decodeMembers,
  type Entry,
  type Members,
  type NodeId,
  type RecoveredState,
} from '../../../src/protocols/consensus/index.ts'
import { Raft, type RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import type { Host, Run } from '../../simulator/index.ts'
import { LogCluster } from '../replicated-log/log-cluster.ts'
import { LogDisk } from '../replicated-log/log-disk.ts'
import type { LogTypes } from '../replicated-log/log-types.ts'
import { nodeId, nodeNumber } from '../replicated-log/node-ids.ts'
import { DiskView } from './disk-view.ts'
import { RaftInvariants } from './invariants.ts'
import { fingerprintHardState } from './raft-fingerprints.ts'
import { firstMembers, type RaftSettings } from './raft-settings.ts'

export type RaftTypes = LogTypes<RaftMessage, RaftSettings>

/** A run of Raft, with its own invariants after every step. */
export class RaftCluster extends LogCluster<RaftMessage, Raft, RaftSettings> {
  readonly #invariants: RaftInvariants
  /** The last committed configuration. */
  #members: Members

  constructor(run: Run<RaftTypes>, original?: RaftCluster) {
    super(run, original)
    const violated = (invariant: string, detail: string): void => run.violated(invariant, detail)
    const diskOf = (id: NodeId): DiskView => new DiskView(this.disks, nodeNumber(id))
    this.#invariants = original
      ? original.#invariants.copy(violated, diskOf)
      : new RaftInvariants(violated, diskOf)
    this.#members = original ? original.#members : firstMembers(run.settings)
  }

  emptyDisk(): LogDisk {
    return new LogDisk(fingerprintHardState)
  }

  copy(): RaftCluster {
    return new RaftCluster(this.run, this)
  }

  claimed(node: number, to: number, claim: RaftMessage): void {
    this.#invariants.claimed(nodeId(node), nodeId(to), claim)
  }

  checkNode(node: number): void {
    const { leaderships } = this.#invariants
    this.#invariants.stepped(this.nodes[node]!.log.view)
    if (this.#invariants.leaderships > leaderships) this.run.saw('election')
  }

  checkAll(): void {
    const views = this.nodes.map(({ log }) => log.view)
    for (const [at, one] of views.entries())
      for (const other of views.slice(at + 1)) this.#invariants.compared(one, other)
  }

  protected startLog(host: Host<RaftTypes>, recovered: RecoveredState): Raft {
    const { founders, options } = this.run.settings
    const setup = { id: nodeId(host.node), incarnation: host.seed, options }
    const isInitialMember = host.node < founders
    return new Raft(
      isInitialMember ? { ...setup, firstMembers: firstMembers(this.run.settings) } : setup,
      recovered,
    )
  }

  protected snapshotAfter(): number {
    return this.run.settings.snapshotAfter
  }

  protected decided({ type, data }: Entry): void {
    if (type !== 'members') return
    const members = decodeMembers(data)
    this.#invariants.membersFollowed(this.#members, members)
    this.#members = members
    if (members.outgoing.length > 0) this.run.saw('voters changed')
  }
}
