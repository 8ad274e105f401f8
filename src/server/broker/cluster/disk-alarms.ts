import type { Clock } from '../../../platform/base/index.ts'
import type { Members, NodeId } from '../../../protocols/consensus/index.ts'
import type { PeerGroup, Peers } from '../../cluster/peers/index.ts'

/** Name of the peer group, which is also the version of its format. A member without the group drops its messages. */
const DISK_ALARMS_GROUP = 'mq disk alarms'
/** A message is one of these bytes. */
const CLEARED = 0
const RAISED = 1
/** Interval at which a member measures its disk, and repeats a raised alarm. */
const REPEAT_MS = 1_000
/** Time after which the alarm of a silent member ends. */
const EXPIRY_MS = 5_000

export interface DiskAlarmsOwner {
  members(): Members
  /** Starts a measurement of this member's free space. */
  measure(): void
  isLowOnDisk(): boolean
  /** Called when the addresses of the other members that are low on disk space have changed. */
  changed(addresses: readonly string[]): void
}

/**
 * Exchanges disk alarms between the members of the broker's group. Every member stores every message, so the leader must
 * block publishers when any of them is low on space. Alarms go to all members, so that a new leader has them too. They are
 * not logged: an alarm must end when its member is down, and must not need disk space itself.
 */
export class DiskAlarms {
  readonly #self: NodeId
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #owner: DiskAlarmsOwner
  readonly #peers: PeerGroup
  /** The time at which each other member's alarm expires. */
  readonly #raised = new Map<NodeId, number>()
  #isLow = false
  #repeatMs = 0
  #addresses = ''

  constructor(
    network: Pick<Peers, 'group' | 'identity'>,
    clock: Pick<Clock, 'monotonicMs'>,
    owner: DiskAlarmsOwner,
  ) {
    this.#self = network.identity.nodeId
    this.#clock = clock
    this.#owner = owner
    this.#peers = network.group(DISK_ALARMS_GROUP, {
      message: (from, [state]) => {
        if (state === RAISED) this.#raised.set(from, clock.monotonicMs() + EXPIRY_MS)
        else this.#raised.delete(from)
      },
      request: () => undefined,
      disconnected: (peer) => void this.#raised.delete(peer),
    })
  }

  tick(): void {
    const nowMs = this.#clock.monotonicMs()
    const isDue = nowMs >= this.#repeatMs
    if (isDue) {
      this.#repeatMs = nowMs + REPEAT_MS
      this.#owner.measure()
    }
    const isLow = this.#owner.isLowOnDisk()
    if (isLow !== this.#isLow || (isLow && isDue))
      for (const id of this.#others().keys()) this.#peers.send(id, Uint8Array.of(isLow ? RAISED : CLEARED))
    this.#isLow = isLow
    if (this.#raised.size > 0 || this.#addresses !== '') this.#reportChange(nowMs)
  }

  close(): void {
    this.#peers.close()
  }

  #reportChange(nowMs: number): void {
    for (const [id, expiresMs] of this.#raised) if (expiresMs <= nowMs) this.#raised.delete(id)
    const addresses = [...this.#others()].flatMap(([id, address]) => (this.#raised.has(id) ? [address] : []))
    if (addresses.join() === this.#addresses) return
    this.#addresses = addresses.join()
    this.#owner.changed(addresses)
  }

  /** The addresses of the other members, by id. */
  #others(): Map<NodeId, string> {
    const { voters, outgoing, learners } = this.#owner.members()
    const others = [...voters, ...outgoing, ...learners].filter(({ id }) => id !== this.#self)
    return new Map(others.map(({ id, address }) => [id, address]))
  }
}
