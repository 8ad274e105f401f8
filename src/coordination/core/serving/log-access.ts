import type { ProposalEnd } from '../../../consensus/index.ts'

/**
 * `returned`: nobody took it, and nobody will unless it is proposed again, which may succeed soon: another server is about to
 * lead. `over`: it was applied by now, or was not taken either. `rejected`: it was not taken, and has no prospects.
 */
export type EntryEnd = ProposalEnd | { readonly type: 'returned' | 'over' }

/** What the coordinator needs of the log that its machine is applied from. */
export interface LogAccess {
  /** Longest `data` that it takes. */
  readonly maxEntryBytes: number
  /** Rises with every change of leaders. */
  readonly epoch: number
  /** The reign in which this server leads; undefined while it does not. */
  readonly leaderEpoch: number | undefined
  /**
   * Proposes an entry, once. `ended` is called once, after the entry was applied if it was committed; other ends mean that
   * its commands must not be waited for. Returns false, and calls nobody, if it cannot be taken now and may be later.
   */
  propose(data: Uint8Array, ended: (end: EntryEnd) => void): boolean
  /** Proposes what this server decided as the leader of that reign: void if it is over. Nobody hears what came of it. */
  proposeAsLeader(leaderEpoch: number, data: Uint8Array): void
  /** Calls `ready` once everything agreed by now is applied here, with a reason if that cannot be known. */
  barrier(ready: (failure?: string) => void): void
  /**
   * Tells the leader something that is in no log. `confirmed` is called once it has heard it, a majority has followed it
   * since, and what was agreed by then is applied here; not at all if that fails.
   */
  reportToLeader(data: Uint8Array, confirmed: () => void): void
}
