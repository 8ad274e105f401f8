import type {
  CoordinatorRecord,
  ParticipantRecord,
  TransactionId,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import type { Host, ModelNode } from '../../simulator/index.ts'
import type { CommitTypes, Envelope } from './commit-types.ts'
import type { CoordinatorDriver } from './coordinator-driver.ts'
import type { CommitInvariants } from './invariants.ts'
import { SIDES } from './node-ids.ts'
import type { ParticipantDriver } from './participant-driver.ts'
import { SimulatedHost } from './simulated-host.ts'
import type { Transfer } from './transfer.ts'

/** The parts of the run that a node uses. */
export interface CommitEnvironment {
  readonly invariants: CommitInvariants
  /** Starts the commit of a transfer, on behalf of the node's application. */
  commit(coordinator: CoordinatorDriver, request: RequestId, transfer: Transfer): void
  received(type: Envelope['type']): void
}

/** A server that coordinates its own clients' transactions and participates in those of all nodes. */
export class CommitNode implements ModelNode<CommitTypes> {
  readonly #host: Host<CommitTypes>
  readonly #env: CommitEnvironment
  #coordinator: CoordinatorDriver
  #participant: ParticipantDriver
  /** Copy on write: a copied node shares both drivers with its original until it changes one. */
  #sharesCoordinator = false
  #sharesParticipant = false

  constructor(
    host: Host<CommitTypes>,
    coordinator: CoordinatorDriver,
    participant: ParticipantDriver,
    env: CommitEnvironment,
  ) {
    this.#host = host
    this.#coordinator = coordinator
    this.#participant = participant
    this.#env = env
  }

  get coordinator(): CoordinatorDriver {
    if (this.#sharesCoordinator) {
      const host = new SimulatedHost<CoordinatorRecord>(this.#host, 'coordinator')
      this.#coordinator = host.runs(this.#coordinator.clone(host, this.#env.invariants))
      this.#sharesCoordinator = false
    }
    return this.#coordinator
  }

  get participant(): ParticipantDriver {
    if (this.#sharesParticipant) {
      const host = new SimulatedHost<ParticipantRecord>(this.#host, 'participant')
      this.#participant = host.runs(this.#participant.clone(host, this.#env.invariants))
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

  receive(_from: number, { type, from, to, message }: Envelope): void {
    this.#env.received(type)
    if (to === this.#coordinator.id) this.coordinator.receive(from, message)
    else this.participant.receive(from, message)
  }

  written(write: number): void {
    this[SIDES[write % 2]!].written(Math.floor(write / 2) as WriteId)
  }

  request(request: number, transfer: Transfer): void {
    this.#env.commit(this.coordinator, request as RequestId, transfer)
  }

  copy(env: CommitEnvironment): CommitNode {
    const copy = new CommitNode(this.#host, this.#coordinator, this.#participant, env)
    copy.#sharesCoordinator = true
    copy.#sharesParticipant = true
    return copy
  }

  fingerprint(): string {
    return `${this.#coordinator.fingerprint()}/${this.#participant.fingerprint()}`
  }
}
