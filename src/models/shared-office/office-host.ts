import {
  type Branch,
  type CommitInvariants,
  type CommitWrite,
  type CoordinatorRecord,
  encodeDecisionEntry,
  type TransactionEnd,
  type TransactionId,
  twoPhaseCommit,
} from '../../atomic-commit/index.ts'
import type { Outcome } from '../../base/index.ts'
import type { NodeId, RequestId, WriteId } from '../../consensus/index.ts'
import type { Host } from '../../sim/index.ts'
import { COORDINATOR_TIMES } from '../atomic-commit/commit-cluster.ts'
import { CoordinatorSite } from '../atomic-commit/coordinator-site.ts'
import { OUTCOMES } from '../atomic-commit/simulated-site.ts'
import type { AnyMessage, SiteHost } from '../atomic-commit/site.ts'
import { COORDINATOR } from './coordinator-id.ts'

/** What the node does for the coordinator on it. */
export interface OfficeDoor {
  post(from: NodeId, to: NodeId, message: AnyMessage): void
  /** Has an entry proposed, wherever the leader is. `index` is 0 if it was not taken. */
  propose(data: Uint8Array, ended: (outcome: Outcome, index: number) => void): void
  saw(counter: string): void
}

interface Write extends CommitWrite<CoordinatorRecord> {
  /** Undefined while nothing is known of it, or will ever be. */
  end: 'recorded' | 'refused' | 'lost' | undefined
  /** Messages that wait for it. */
  readonly held: (() => void)[]
}

/**
 * A coordinator whose records lie in a shared log. As soon as one of them is not surely there, it is over: the next one
 * finds what there is.
 */
export class OfficeHost implements SiteHost<CoordinatorRecord> {
  readonly #host: Host
  readonly #door: OfficeDoor
  readonly #invariants: CommitInvariants
  readonly #site: CoordinatorSite
  /** In their order. */
  readonly #writes: Write[] = []
  #epoch = 0
  isOver = false

  constructor(
    host: Host,
    door: OfficeDoor,
    invariants: CommitInvariants,
    records: readonly CoordinatorRecord[],
  ) {
    this.#host = host
    this.#door = door
    this.#invariants = invariants
    for (const record of records) invariants.decided(COORDINATOR, record)
    if (records.some(({ type }) => type === 'commit')) door.saw('decision taken over')
    const core = twoPhaseCommit.coordinator({ id: COORDINATOR, records, options: COORDINATOR_TIMES })
    this.#site = new CoordinatorSite(COORDINATOR, core, this, invariants)
    this.#site.tick()
  }

  get nowMs(): number {
    return this.#host.monotonicMs
  }

  /** Transactions that it has something left to do for. */
  get unfinished(): readonly TransactionId[] {
    return this.#site.unfinished
  }

  tick(): void {
    this.#site.tick()
  }

  receive(from: NodeId, message: AnyMessage): void {
    this.#site.receive(from, message)
  }

  commit(request: number, branches: readonly Branch[]): void {
    this.#site.commit(request as RequestId, branches)
  }

  send(to: NodeId, message: AnyMessage): void {
    this.#door.post(COORDINATOR, to, message)
  }

  sendAfter(id: WriteId, to: NodeId, message: AnyMessage): void {
    const write = this.#writes.find((each) => each.id === id)
    if (write) write.held.push(() => this.send(to, message))
    else this.send(to, message)
  }

  persist({ id, records, forced }: CommitWrite<CoordinatorRecord>): void {
    for (const record of records) if (record.type === 'epoch') this.#epoch = record.epoch
    const write: Write = { id, records, forced, end: undefined, held: [] }
    this.#writes.push(write)
    const data = encodeDecisionEntry({ coordinator: COORDINATOR, epoch: this.#epoch, records })
    this.#door.propose(data, (outcome, index) => this.#proposed(write, outcome, index > 0))
  }

  /** Only a participant is asked for that. */
  work(): void {}

  answer(request: RequestId, { type }: TransactionEnd): void {
    this.#host.answer(request, OUTCOMES[type])
  }

  reaches(): boolean {
    return this.#host.reaches()
  }

  tell(): void {}

  /** A coordinator hears of its writes in their order: if an earlier one is in doubt, it must not hear of a later one's refusal. */
  #proposed(write: Write, outcome: Outcome, isTaken: boolean): void {
    write.end = outcome !== 'executed' ? 'lost' : isTaken ? 'recorded' : 'refused'
    while (!this.isOver && this.#writes[0]?.end === 'recorded') this.#written(this.#writes.shift()!)
    const [next] = this.#writes
    if (this.isOver || !next?.end) return
    // What waits for it never leaves.
    this.isOver = true
    if (next.end === 'refused') this.#refused(next)
  }

  #refused({ id, records }: Write): void {
    if (records.some(({ type }) => type === 'commit')) this.#door.saw('late decision refused')
    this.#site.refused(id)
  }

  #written({ id, records, held }: Write): void {
    for (const record of records) this.#invariants.decided(COORDINATOR, record)
    for (const send of held) send()
    this.#site.written(id)
  }
}
