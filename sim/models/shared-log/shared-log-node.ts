import type { Outcome } from '../../../src/platform/base/index.ts'
import type { Branch, TransactionId } from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, WriteId } from '../../../src/protocols/consensus/index.ts'
import type { Raft, RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import type { Host, ModelNode } from '../../simulator/index.ts'
import type { CommitTypes, Envelope } from '../atomic-commit/commit-types.ts'
import type { AnyMessage } from '../atomic-commit/driver.ts'
import type { CommitInvariants } from '../atomic-commit/invariants.ts'
import type { ParticipantDriver } from '../atomic-commit/participant-driver.ts'
import type { Transfer } from '../atomic-commit/transfer.ts'
import { hostWith } from '../host-with.ts'
import type { RaftTypes } from '../raft/raft-cluster.ts'
import type { LogNode } from '../replicated-log/log-node.ts'
import { nodeNumber } from '../replicated-log/node-ids.ts'
import { OwnRequests } from '../replicated-log/own-requests.ts'
import { CoordinatorHost, type CoordinatorServices } from './coordinator-host.ts'
import { COORDINATOR } from './coordinator-id.ts'
import { DecisionMachine } from './decision-machine.ts'
import type { Forward, SharedLogTypes } from './shared-log-types.ts'

/** Timeout of a forwarded proposal, which is lost if the leader has crashed. */
const FORWARD_TIMEOUT_MS = 1_000
/** Base of the participant's write numbers; the log's are lower. */
const OWN_WRITES = 2 ** 44

/** The parts of the run that a node uses. */
export interface SharedLogEnvironment {
  readonly nodes: number
  readonly invariants: CommitInvariants
  startLog(host: Host<RaftTypes>, machine: DecisionMachine): LogNode<RaftMessage, Raft>
  startParticipant(host: Host<CommitTypes>): ParticipantDriver
  branchesOf(transfer: Transfer): readonly Branch[]
  saw(counter: string): void
}

interface PendingForward {
  /** The node to which it was forwarded. */
  readonly to: number
  readonly untilMs: number
  readonly ended: (outcome: Outcome, index: number) => void
}

/**
 * A server with a replica of the shared log and a participant. It becomes the coordinator on a client's request, while
 * the previous one may be dead, slow or still running.
 */
export class SharedLogNode implements ModelNode<SharedLogTypes>, CoordinatorServices {
  readonly #host: Host<SharedLogTypes>
  readonly #env: SharedLogEnvironment
  readonly #machine = new DecisionMachine()
  readonly #own = new OwnRequests()
  readonly #log: LogNode<RaftMessage, Raft>
  readonly #participant: ParticipantDriver
  readonly #forwards = new Map<number, PendingForward>()
  #nextForward = 0
  #coordinator: CoordinatorHost | undefined
  /** Requests that wait for this node to become the coordinator. */
  #waiting: { readonly request: number; readonly transfer: Transfer }[] = []
  /** Index of this node's fencing entry. It takes over once that is applied. */
  #fencedAt = 0

  constructor(host: Host<SharedLogTypes>, env: SharedLogEnvironment) {
    this.#host = host
    this.#env = env
    this.#log = env.startLog(this.#own.hostOfLog(host), this.#machine)
    this.#participant = env.startParticipant(
      hostWith<CommitTypes>(host, {
        send: (_, { from, to, message }) => this.post(from, to, message),
        sendAfter: (write, _, envelope) => {
          for (const node of this.#readersOf(envelope.to)) host.sendAfter(OWN_WRITES + write, node, envelope)
        },
        persist: (write, unit) => host.persist(OWN_WRITES + write, unit),
      }),
    )
  }

  get unfinished(): readonly TransactionId[] {
    return [...(this.#coordinator?.unfinished ?? []), ...this.#participant.unfinished]
  }

  get counts(): readonly number[] {
    return this.#participant.counts
  }

  tick(): void {
    this.#abandonForwards(({ untilMs }) => this.#host.monotonicMs >= untilMs)
    this.#log.tick()
    this.#participant.tick()
    this.#coordinator?.tick()
    this.#process()
  }

  receive(from: number, message: SharedLogTypes['message']): void {
    if ('to' in message) this.#read(message)
    else if (message.type === 'propose') this.#proposeFor(from, message)
    else if (message.type === 'proposed') this.#forwardEnded(message.forward, message.outcome, message.index)
    else this.#log.receive(from, message)
    this.#process()
  }

  written(write: number): void {
    if (write < OWN_WRITES) this.#log.written(write)
    else this.#participant.written(Math.floor((write - OWN_WRITES) / 2) as WriteId)
    this.#process()
  }

  unreachable(peer: number): void {
    this.#log.unreachable(peer)
    for (const [forward, { to }] of [...this.#forwards])
      if (to === peer) this.#forwardEnded(forward, 'unknown', 0)
    this.#process()
  }

  request(request: number, { takesOver, ...transfer }: SharedLogTypes['operation']): void {
    if (this.#coordinator) this.#coordinator.commit(request, this.#env.branchesOf(transfer))
    else if (takesOver) this.#takeOver(request, transfer)
    else this.#host.answer(request, 'not-executed')
    this.#process()
  }

  post(from: NodeId, to: NodeId, message: AnyMessage): void {
    const envelope: Envelope = { type: message.type, from, to, message }
    for (const node of this.#readersOf(to)) this.#host.send(node, envelope)
  }

  propose(data: Uint8Array, ended: PendingForward['ended']): void {
    const { role, leader } = this.#log.log.status()
    if (role === 'leader') this.#proposeHere(data, ended)
    else if (leader === undefined) ended('not-executed', 0)
    else {
      const to = nodeNumber(leader)
      const forward = this.#nextForward++
      this.#forwards.set(forward, { to, untilMs: this.#host.monotonicMs + FORWARD_TIMEOUT_MS, ended })
      this.#host.send(to, { type: 'propose', forward, data })
    }
  }

  saw(counter: string): void {
    this.#env.saw(counter)
  }

  /** Messages to the coordinator are broadcast. */
  #readersOf(to: NodeId): readonly number[] {
    if (to !== COORDINATOR) return [Number(to.slice(1))]
    return Array.from({ length: this.#env.nodes }, (_, node) => node)
  }

  #read({ from, to, message }: Envelope): void {
    if (message.type === 'inquire') this.saw('doubt')
    if (to === COORDINATOR) this.#coordinator?.receive(from, message)
    else this.#participant.receive(from, message)
  }

  #proposeHere(data: Uint8Array, ended: PendingForward['ended']): void {
    this.#log.propose(
      this.#own.add((outcome, value) => ended(outcome, outcome === 'executed' ? (value as number) : 0)),
      data,
    )
  }

  #proposeFor(node: number, { forward, data }: Extract<Forward, { type: 'propose' }>): void {
    this.#proposeHere(data, (outcome, index) =>
      this.#host.send(node, { type: 'proposed', forward, outcome, index }),
    )
  }

  #forwardEnded(forward: number, outcome: Outcome, index: number): void {
    const ended = this.#forwards.get(forward)?.ended
    this.#forwards.delete(forward)
    ended?.(outcome, index)
  }

  #abandonForwards(isLost: (forward: PendingForward) => boolean): void {
    for (const [number, forward] of [...this.#forwards])
      if (isLost(forward)) this.#forwardEnded(number, 'unknown', 0)
  }

  #takeOver(request: number, transfer: Transfer): void {
    this.#waiting.push({ request, transfer })
    if (this.#waiting.length > 1) return
    this.propose(this.#machine.fenceEntry, (_, index) => {
      this.#fencedAt = index
      if (index > 0) return
      for (const { request } of this.#waiting) this.#host.answer(request, 'not-executed')
      this.#waiting = []
    })
  }

  #process(): void {
    this.#own.poll()
    if (this.#fencedAt > 0 && this.#log.appliedIndex >= this.#fencedAt) this.#begin()
    if (this.#coordinator?.isFinished) this.#coordinator = undefined
  }

  #begin(): void {
    this.#fencedAt = 0
    this.#coordinator = new CoordinatorHost(this.#host, this, this.#env.invariants, this.#machine.records)
    for (const { request, transfer } of this.#waiting)
      this.#coordinator.commit(request, this.#env.branchesOf(transfer))
    this.#waiting = []
  }
}
