import type { Entry, Message, RecoveredState } from '../../../src/protocols/consensus/index.ts'
import {
  type Call,
  checkLinearizability,
  type ExploredCluster,
  type Fingerprint,
  type Host,
  mapEntry,
  type Renaming,
  type Run,
} from '../../simulator/index.ts'
import type { LogDisk } from './log-disk.ts'
import type { LogMachine } from './log-machine.ts'
import { type CopiedLog, LogNode, type LogWatcher } from './log-node.ts'
import type { LogTypes } from './log-types.ts'
import { mapHistory } from './map-history.ts'
import { MapMachine } from './map-machine.ts'
import { nodeId } from './node-ids.ts'

/**
 * A run of any replicated log. It checks that all nodes deliver the same entries in order, that epochs never decrease,
 * and that the replicated map is linearizable. Subclasses add their protocol's invariants.
 */
export abstract class LogCluster<M extends Message, Log extends CopiedLog<M>, Settings>
  implements ExploredCluster<LogTypes<M, Settings>>, LogWatcher<M>
{
  protected readonly run: Run<LogTypes<M, Settings>>
  protected readonly nodes: LogNode<M, Log>[]
  protected readonly disks: LogDisk[]
  /** The entries delivered by any node, by index. */
  #delivered: Entry[]
  /** End of the gapless prefix. An entry delivered in a step that crashed may be known only from a snapshot. */
  #decidedIndex: number
  observedIndex = 0

  constructor(run: Run<LogTypes<M, Settings>>, original?: LogCluster<M, Log, Settings>) {
    this.run = run
    this.nodes = original?.nodes.slice() ?? []
    this.disks = original?.disks.slice() ?? []
    this.#delivered = original ? original.#delivered.slice() : []
    this.#decidedIndex = original ? original.#decidedIndex : 0
    this.observedIndex = original?.observedIndex ?? 0
  }

  protected abstract startLog(host: Host<LogTypes<M, Settings>>, recovered: RecoveredState): Log
  /** Entries after which a node takes a snapshot. */
  protected abstract snapshotAfter(): number
  abstract claimed(node: number, to: number, claim: M): void
  abstract checkNode(node: number): void
  abstract checkAll(): void
  abstract copy(): LogCluster<M, Log, Settings>

  /** Called for each entry once, in order. */
  protected abstract decided(entry: Entry): void

  abstract emptyDisk(): LogDisk

  start(
    host: Host<LogTypes<M, Settings>>,
    disk: LogDisk,
    machine: LogMachine = new MapMachine(),
  ): LogNode<M, Log> {
    const { node } = host
    // A server detects a wiped data directory, and must not vote or acknowledge under its old id.
    if (this.disks[node]?.hardState && !disk.hardState) host.halt('the disk is empty')
    else this.disks[node] = disk
    if (disk.state !== undefined) machine.restore(disk.state)
    const log = this.startLog(host, disk.recovered())
    this.nodes[node] = new LogNode(host, disk, log, this, this.snapshotAfter(), machine)
    return this.nodes[node]
  }

  resume(node: number, disk: LogDisk): LogNode<M, Log> {
    this.disks[node] = disk
    this.nodes[node] = this.nodes[node]!.copy(disk, this)
    return this.nodes[node]
  }

  delivered(node: number, entry: Entry): void {
    const known = this.#delivered[entry.index]
    if (known === undefined) {
      this.#delivered[entry.index] = entry
      while (this.#delivered[this.#decidedIndex + 1]) this.#decide(this.#delivered[++this.#decidedIndex]!)
    } else if (known !== entry && !isSame(known, entry))
      this.run.violated('all nodes deliver the same entries', `entry ${entry.index} at ${nodeId(node)}`)
  }

  saw(counter: string): void {
    this.run.saw(counter)
  }

  #decide(entry: Entry): void {
    const before = this.#delivered[entry.index - 1]
    if (before && (before.epoch > entry.epoch || before.leaseMs > entry.leaseMs))
      this.run.violated('epochs and replicated time never go back', `at entry ${entry.index}`)
    this.decided(entry)
  }

  observed(index: number): void {
    this.observedIndex = Math.max(this.observedIndex, index)
  }

  answered(node: number, readIndex: number, observedIndex: number): void {
    if (readIndex < observedIndex)
      this.run.violated(
        'reads see all acknowledged writes',
        `${nodeId(node)} from ${readIndex}, not ${observedIndex}`,
      )
  }

  /** True if there is one leader and every live voter has applied its whole log. */
  isSettled(staysAway: (node: number) => boolean): boolean {
    const leaders = this.nodes.filter(({ log }, node) => log.status().role === 'leader' && !staysAway(node))
    const [leader] = leaders
    if (!leader || leaders.length > 1) return false
    const { members, lastIndex } = leader.log.status()
    return this.nodes.every(
      ({ appliedIndex }, node) =>
        appliedIndex === lastIndex ||
        staysAway(node) ||
        !members.voters.some(({ id }) => id === nodeId(node)),
    )
  }

  checkCalls(calls: readonly Call[]): void {
    const result = checkLinearizability(mapHistory(calls), mapEntry)
    if (result.verdict === 'illegal')
      this.run.violated(
        'the map is linearizable',
        `key ${result.key}: ${result.operation.f} gave ${JSON.stringify(result.operation.result)}; it was ${result.states.join(' or ')}`,
      )
  }

  fingerprintNode(node: number, into: Fingerprint, renaming: Renaming): void {
    this.nodes[node]!.fingerprint(into, renaming)
  }

  fingerprint(into: Fingerprint, _renaming: Renaming): void {
    into.number(this.observedIndex)
    for (const entry of this.#delivered) if (entry) into.number(entry.epoch)
  }
}

function isSame(one: Entry, other: Entry): boolean {
  const { type, epoch, data } = one
  return (
    type === other.type &&
    epoch === other.epoch &&
    data.length === other.data.length &&
    data.every((byte, at) => byte === other.data[at])
  )
}
