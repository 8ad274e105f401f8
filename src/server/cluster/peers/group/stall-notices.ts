import type { Clock } from '../../../../platform/base/index.ts'
import type { NodeId } from '../../../../protocols/consensus/index.ts'
import type { PeerGroup, Peers } from '../connection/peers.ts'

/** A notice is repeated while the stall lasts, and expires afterwards. So a lost notice or a restart needs no handling. */
const REPEAT_MS = 250
const VALID_MS = 1_000
const NOTICE = new Uint8Array(0)

/**
 * The notices of one group's members that a sync of their disk has not returned. They are sent as empty messages under
 * a group name of their own.
 */
export class StallNotices {
  readonly #clock: Clock
  readonly #channel: PeerGroup
  /** Time of the last notice of each other member. */
  #receivedMs = new Map<NodeId, number>()
  #sentMs = Number.NEGATIVE_INFINITY

  constructor(network: Peers, group: string, clock: Clock) {
    this.#clock = clock
    this.#channel = network.group(`${group} stalls`, {
      message: (from) => {
        if (this.#receivedMs.has(from)) this.#receivedMs.set(from, clock.monotonicMs())
      },
      request: () => undefined,
    })
  }

  members(others: readonly NodeId[]): void {
    this.#receivedMs = new Map(others.map((id) => [id, this.#lastNoticeMs(id)]))
  }

  announce(): void {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#sentMs < REPEAT_MS) return
    this.#sentMs = nowMs
    for (const peer of this.#receivedMs.keys()) this.#channel.send(peer, NOTICE)
  }

  isStalled(peer: NodeId): boolean {
    return this.#clock.monotonicMs() - this.#lastNoticeMs(peer) < VALID_MS
  }

  close(): void {
    this.#channel.close()
  }

  #lastNoticeMs(peer: NodeId): number {
    return this.#receivedMs.get(peer) ?? Number.NEGATIVE_INFINITY
  }
}
