import type { NodeId } from '../members.ts'
import type { Entry } from '../replicated-log.ts'
import type { PaxosOutput, PaxosState } from './paxos-state.ts'

/** Sends chosen entries to peers that are behind: from memory, from disk, or as a snapshot. */
export class CatchUpSource {
  readonly #state: PaxosState
  /** The first slot that each peer waits for while it is read from disk. */
  readonly #reading: Map<NodeId, number>
  /** Peers to which a snapshot is being sent. */
  readonly #receivers: Set<NodeId>

  constructor(state: PaxosState, original?: CatchUpSource) {
    this.#state = state
    this.#reading = new Map(original ? original.#reading : [])
    this.#receivers = new Set(original ? original.#receivers : [])
  }

  /** Sends one batch from `fromSlot` on. The peer asks again for more, or if the batch is lost. */
  send(to: NodeId, fromSlot: number, out: PaxosOutput): void {
    const { log, options, isInstalling } = this.#state
    if (fromSlot > log.lastIndex || isInstalling) out.dropped('entries that this node does not have')
    else if (fromSlot <= log.baseIndex) this.#sendSnapshot(to, out)
    else if (fromSlot >= log.memoryIndex)
      out.sendNow(to, {
        type: 'Chosen',
        entries: log.slice(fromSlot, log.lastIndex, options.maxMessageBytes),
      })
    else {
      this.#reading.set(to, fromSlot)
      this.#state.readLog(fromSlot, log.memoryIndex - 1, out)
    }
  }

  entriesRead(entries: readonly Entry[], out: PaxosOutput): void {
    for (const [to, fromSlot] of this.#reading) {
      if (fromSlot !== entries[0]!.index) continue
      this.#reading.delete(to)
      out.sendNow(to, { type: 'Chosen', entries })
    }
  }

  snapshotSent(to: NodeId): void {
    this.#receivers.delete(to)
  }

  fingerprint(): string {
    return `${[...this.#reading]} ${[...this.#receivers]}`
  }

  #sendSnapshot(to: NodeId, out: PaxosOutput): void {
    if (this.#receivers.has(to)) return
    this.#receivers.add(to)
    out.trace(`${to} needs a snapshot`)
    out.sendSnapshot(to, { type: 'Snapshot' })
  }
}
