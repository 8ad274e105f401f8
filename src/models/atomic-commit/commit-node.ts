import type {
  CommitInvariants,
  CoordinatorRecord,
  ParticipantRecord,
  TransactionId,
} from '../../atomic-commit/index.ts'
import type { RequestId, WriteId } from '../../consensus/index.ts'
import type { Host, ModelNode } from '../../sim/index.ts'
import type { CommitTypes, Letter } from './commit-model.ts'
import type { CoordinatorSite } from './coordinator-site.ts'
import type { ParticipantSite } from './participant-site.ts'
import { SIDES, SimulatedSite } from './simulated-site.ts'
import type { Transfer } from './transfer.ts'

/** The parts of the run that a node uses. */
export interface CommitSurroundings {
  readonly invariants: CommitInvariants
  /** Starts the commit of a transfer, on behalf of the node's application. */
  commit(coordinator: CoordinatorSite, request: RequestId, transfer: Transfer): void
  heard(type: Letter['type']): void
}

/** A server that coordinates its own clients' transactions and participates in those of all nodes. */
export class CommitNode implements ModelNode<CommitTypes> {
  readonly #host: Host<CommitTypes>
  readonly #around: CommitSurroundings
  #coordinator: CoordinatorSite
  #participant: ParticipantSite
  /** Copy on write: a copied node shares both drivers with its original until it changes one. */
  #sharesCoordinator = false
  #sharesParticipant = false

  constructor(
    host: Host<CommitTypes>,
    coordinator: CoordinatorSite,
    participant: ParticipantSite,
    around: CommitSurroundings,
  ) {
    this.#host = host
    this.#coordinator = coordinator
    this.#participant = participant
    this.#around = around
  }

  get coordinator(): CoordinatorSite {
    if (this.#sharesCoordinator) {
      const host = new SimulatedSite<CoordinatorRecord>(this.#host, 'coordinator')
      this.#coordinator = host.runs(this.#coordinator.clone(host, this.#around.invariants))
      this.#sharesCoordinator = false
    }
    return this.#coordinator
  }

  get participant(): ParticipantSite {
    if (this.#sharesParticipant) {
      const host = new SimulatedSite<ParticipantRecord>(this.#host, 'participant')
      this.#participant = host.runs(this.#participant.clone(host, this.#around.invariants))
      this.#sharesParticipant = false
    }
    return this.#participant
  }

  get unfinished(): readonly TransactionId[] {
    return [...this.#coordinator.unfinished, ...this.#participant.unfinished]
  }

  /** Stock count of each item. */
  get counts(): readonly number[] {
    return this.#participant.counts
  }

  tick(): void {
    this.coordinator.tick()
    this.participant.tick()
  }

  receive(_from: number, { type, from, to, message }: Letter): void {
    this.#around.heard(type)
    if (to === this.#coordinator.id) this.coordinator.receive(from, message)
    else this.participant.receive(from, message)
  }

  written(write: number): void {
    this[SIDES[write % 2]!].written(Math.floor(write / 2) as WriteId)
  }

  request(request: number, transfer: Transfer): void {
    this.#around.commit(this.coordinator, request as RequestId, transfer)
  }

  copy(around: CommitSurroundings): CommitNode {
    const copy = new CommitNode(this.#host, this.#coordinator, this.#participant, around)
    copy.#sharesCoordinator = true
    copy.#sharesParticipant = true
    return copy
  }

  fingerprint(): string {
    return `${this.#coordinator.fingerprint()}/${this.#participant.fingerprint()}`
  }
}
