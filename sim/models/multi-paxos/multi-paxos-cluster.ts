import type { Entry, RecoveredState } from '../../../src/protocols/consensus/index.ts'
import {
  decodeBallots,
  decodeVoteRun,
  epochOf,
  MultiPaxos,
  type MultiPaxosMessage,
  type MultiPaxosOptions,
} from '../../../src/protocols/consensus/multi-paxos/index.ts'
import type { Host, Run } from '../../simulator/index.ts'
import { type FixedGroupSettings, fixedGroupSetup } from '../replicated-log/fixed-group-model.ts'
import { LogCluster } from '../replicated-log/log-cluster.ts'
import { LogDisk } from '../replicated-log/log-disk.ts'
import type { LogTypes } from '../replicated-log/log-types.ts'
import { nodeId } from '../replicated-log/node-ids.ts'
import { MultiPaxosInvariants } from './invariants.ts'

export type MultiPaxosSettings = FixedGroupSettings<MultiPaxosOptions>
export type MultiPaxosTypes = LogTypes<MultiPaxosMessage, MultiPaxosSettings>

/** A run of Multi-Paxos. Its invariants see every vote when it becomes durable. */
export class MultiPaxosCluster extends LogCluster<MultiPaxosMessage, MultiPaxos, MultiPaxosSettings> {
  readonly #invariants: MultiPaxosInvariants
  #lastDecided: Entry | undefined
  #leaderBallot: number

  constructor(run: Run<MultiPaxosTypes>, original?: MultiPaxosCluster) {
    super(run, original)
    const violated = (invariant: string, detail: string): void => run.violated(invariant, detail)
    this.#invariants = new MultiPaxosInvariants(
      violated,
      run.nodes,
      original ? original.#invariants : undefined,
    )
    this.#lastDecided = original ? original.#lastDecided : undefined
    this.#leaderBallot = original ? original.#leaderBallot : 0
  }

  emptyDisk(): LogDisk {
    return new LogDisk()
  }

  copy(): MultiPaxosCluster {
    return new MultiPaxosCluster(this.run, this)
  }

  claimed(node: number, _to: number, claim: MultiPaxosMessage): void {
    this.#readJournal(node)
    this.#invariants.claimed(nodeId(node), claim, decodeBallots(this.disks[node]!.hardState))
  }

  checkNode(node: number): void {
    this.#readJournal(node)
    const { role, ballot } = this.nodes[node]!.log.status()
    if (role !== 'leader' || ballot <= this.#leaderBallot) return
    this.#leaderBallot = ballot
    this.run.saw('election')
  }

  checkAll(): void {
    for (const node of this.disks.keys()) this.#readJournal(node)
  }

  protected startLog(host: Host<MultiPaxosTypes>, recovered: RecoveredState): MultiPaxos {
    this.#invariants.started(nodeId(host.node))
    return new MultiPaxos(fixedGroupSetup(host, this.run.settings), recovered)
  }

  protected snapshotAfter(): number {
    return this.run.settings.snapshotAfter
  }

  protected decided(entry: Entry): void {
    this.checkAll()
    this.#invariants.delivered(entry, this.#lastDecided)
    this.#lastDecided = entry
    const chosen = this.#invariants.chosen(entry.index)
    if (!chosen) return
    if (chosen.value.epoch === 0) this.run.saw('hole filled')
    else if (chosen.value.epoch !== entry.epoch) this.run.saw('value filtered')
    else if (entry.epoch < epochOf(chosen.ballot)) this.run.saw('value recovered')
  }

  #readJournal(node: number): void {
    for (const record of this.disks[node]!.takeNewRecords())
      this.#invariants.voted(nodeId(node), decodeVoteRun(record))
  }
}
