import type { Outcome } from '../../../src/platform/base/index.ts'
import {
  type Branch,
  type CommitWrite,
  type CoordinatorRecord,
  encodeDecisionEntry,
  type TransactionEnd,
  type TransactionId,
  twoPhaseCommit,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import type { Host } from '../../simulator/index.ts'
import { COORDINATOR_TIMES } from '../atomic-commit/commit-cluster.ts'
import { CoordinatorDriver } from '../atomic-commit/coordinator-driver.ts'
import type { AnyMessage, DriverHost } from '../atomic-commit/driver.ts'
import type { CommitInvariants } from '../atomic-commit/invariants.ts'
import { OUTCOMES } from '../atomic-commit/simulated-host.ts'
import { COORDINATOR } from './coordinator-id.ts'

/** The node's services for its coordinator. */
export interface CoordinatorServices {
  post(from: NodeId, to: NodeId, message: AnyMessage): void
  /** Proposes an entry through the current leader. `index` is 0 if it was refused. */
  propose(data: Uint8Array, ended: (outcome: Outcome, index: number) => void): void
  saw(counter: string): void
}

interface Write extends CommitWrite<CoordinatorRecord> {
  /** Undefined while the proposal is pending. */
  end: 'recorded' | 'refused' | 'lost' | undefined
  /** Messages that wait for it. */
  readonly held: (() => void)[]
}

/**
 * Hosts a coordinator whose records are in a shared log. It stops as soon as a write is refused or indeterminate; its
 * successor recovers from the log.
 */
export class CoordinatorHost implements DriverHost<CoordinatorRecord> {
  readonly #host: Host
  readonly #services: CoordinatorServices
  readonly #invariants: CommitInvariants
  readonly #site: CoordinatorDriver
  /** Pending writes, in order. */
  readonly #writes: Write[] = []
  #epoch = 0
  isFinished = false

  constructor(
    host: Host,
    services: CoordinatorServices,
    invariants: CommitInvariants,
    records: readonly CoordinatorRecord[],
  ) {
    this.#host = host
    this.#services = services
    this.#invariants = invariants
    for (const record of records) invariants.decided(COORDINATOR, record)
    if (records.some(({ type }) => type === 'commit')) services.saw('decision taken over')
    const core = twoPhaseCommit.coordinator({ id: COORDINATOR, records, options: COORDINATOR_TIMES })
    this.#site = new CoordinatorDriver(COORDINATOR, core, this, invariants)
    this.#site.tick()
  }

  get nowMs(): number {
    return this.#host.monotonicMs
  }

  /** Transactions that it has not finished. */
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
    this.#services.post(COORDINATOR, to, message)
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
    this.#services.propose(data, (outcome, index) => this.#proposed(write, outcome, index > 0))
  }

  /** Used only by participants. */
  work(): void {}

  answer(request: RequestId, { type }: TransactionEnd): void {
    this.#host.answer(request, OUTCOMES[type])
  }

  reaches(): boolean {
    return this.#host.reaches()
  }

  trace(): void {}

  /**
   * Reports writes in order. After an indeterminate write, the coordinator must not learn that a later one was refused.
   */
  #proposed(write: Write, outcome: Outcome, isTaken: boolean): void {
    write.end = outcome !== 'executed' ? 'lost' : isTaken ? 'recorded' : 'refused'
    while (!this.isFinished && this.#writes[0]?.end === 'recorded') this.#written(this.#writes.shift()!)
    const [next] = this.#writes
    if (this.isFinished || !next?.end) return
    // The messages that wait for this write are never sent.
    this.isFinished = true
    if (next.end === 'refused') this.#refused(next)
  }

  #refused({ id, records }: Write): void {
    if (records.some(({ type }) => type === 'commit')) this.#services.saw('late decision refused')
    this.#site.refused(id)
  }

  #written({ id, records, held }: Write): void {
    for (const record of records) this.#invariants.decided(COORDINATOR, record)
    for (const send of held) send()
    this.#site.written(id)
  }
}
