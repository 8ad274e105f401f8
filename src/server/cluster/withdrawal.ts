import type { Member, Members } from '../../protocols/consensus/index.ts'
import { HUNG_SYNC_MS } from '../storage/internal.ts'
import type { GroupPeers } from './group-peers.ts'

/** A stall is announced early, so that members whose disks stall together know of each other before one withdraws. */
const ANNOUNCE_AFTER_MS = HUNG_SYNC_MS / 2

/**
 * Takes a member whose disk hangs out of its group: the replica then drops the messages of its log in both directions.
 * To every protocol that is a partition, so the member loses its leadership, cannot regain it, and catches up afterwards.
 * The member stays if the others cannot commit without it, because it still contributes to reads and leases.
 */
export class Withdrawal {
  readonly #peers: GroupPeers
  #isActive = false

  constructor(peers: GroupPeers) {
    this.#peers = peers
  }

  get isActive(): boolean {
    return this.#isActive
  }

  tick(pendingSyncMs: number, members: () => Members): void {
    if (pendingSyncMs >= ANNOUNCE_AFTER_MS) this.#peers.announceStall()
    this.#isActive = pendingSyncMs >= HUNG_SYNC_MS && this.#othersCanCommit(members())
  }

  #othersCanCommit({ voters, outgoing }: Members): boolean {
    const peers = this.#peers
    const canWrite = ({ id }: Member): boolean =>
      id !== peers.self && peers.isReachable(id) && !peers.isStalled(id)
    const isMajority = (all: readonly Member[]): boolean => all.filter(canWrite).length * 2 > all.length
    return isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing))
  }
}
