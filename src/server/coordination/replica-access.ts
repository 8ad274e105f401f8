import { errorMessage, isFenbuError, type World } from '../../platform/base/index.ts'
import type { Replica } from '../cluster/index.ts'
import { type CoordinationOutput, type EntryEnd, type LogAccess, SERVING_LEASE_MS } from './core/index.ts'

/** Errors after which a proposal can be retried, once the disk has caught up or a leader is elected. */
const TRANSIENT: ReadonlySet<string> = new Set([
  'CLUSTER_OVERLOADED',
  'STORAGE_OVERLOADED',
  'CLUSTER_NO_LEADER',
])
/** Delay before a rejected read barrier is retried. */
const RETRY_MS = 10

type ReplicaEnd = Parameters<Parameters<Replica<CoordinationOutput>['submit']>[1]>[0]

/** Implements `LogAccess` on a replica, which is created after the coordinator and assigned later. */
export class ReplicaAccess implements LogAccess {
  replica: Replica<CoordinationOutput> | undefined
  readonly #world: Pick<World, 'clock' | 'timers'>
  readonly #hasPeers: boolean
  /** Number of proposals in flight, and the epoch in which they were submitted. */
  #inFlight = 0
  #askedIn = 0

  constructor(world: Pick<World, 'clock' | 'timers'>, hasPeers: boolean) {
    this.#world = world
    this.#hasPeers = hasPeers
  }

  get maxEntryBytes(): number {
    return this.replica!.maxEntryBytes
  }

  get epoch(): number {
    return this.replica!.status().epoch
  }

  get leaderEpoch(): number | undefined {
    const { role, epoch } = this.replica!.status()
    return role === 'leader' ? epoch : undefined
  }

  propose(data: Uint8Array, ended: (end: EntryEnd) => void): boolean {
    const { epoch } = this.replica!.status()
    // Proposals to the former leader must settle first, to keep the order.
    if (this.#inFlight > 0 && epoch !== this.#askedIn) return false

    this.#askedIn = epoch
    this.#inFlight++
    try {
      this.replica!.submit(data, (end) => {
        this.#inFlight--
        ended(this.#endOf(end))
      })
    } catch (error) {
      this.#inFlight--
      if (isFenbuError(error) && TRANSIENT.has(error.code)) return false
      ended({ type: 'rejected', reason: reasonOf(error) })
    }
    return true
  }

  proposeAsLeader(leaderEpoch: number, data: Uint8Array): void {
    try {
      this.replica!.submitInEpoch(leaderEpoch, data, () => undefined)
    } catch (error) {
      // The leader repeats the decision a tick later.
      if (!isFenbuError(error)) throw error
    }
  }

  barrier(ready: (failure?: string) => void): void {
    const untilMs = this.#world.clock.monotonicMs() + SERVING_LEASE_MS
    const ask = (): void => {
      this.replica!.readBarrier().then(
        () => ready(),
        (error: unknown) => {
          const isTransient = isFenbuError(error) && error.code === 'CLUSTER_REJECTED'
          if (isTransient && this.#world.clock.monotonicMs() < untilMs)
            this.#world.timers.after(RETRY_MS, ask)
          else ready(reasonOf(error))
        },
      )
    }
    ask()
  }

  reportToLeader(data: Uint8Array, confirmed: () => void): void {
    try {
      this.replica!.reportToLeader(data, ({ type }) => {
        if (type === 'committed') confirmed()
      })
    } catch (error) {
      // Without confirmations, the serving lease expires.
      if (!isFenbuError(error)) throw error
    }
  }

  /** A standalone server's rejection is final, because no other leader could accept the proposal. */
  #endOf(end: ReplicaEnd): EntryEnd {
    if (end.type === 'unknown' && end.isFinal) return { type: 'over' }
    return end.type === 'rejected' && this.#hasPeers ? { type: 'returned' } : end
  }
}

function reasonOf(error: unknown): string {
  return errorMessage(error)
}
