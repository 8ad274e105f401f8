import type { Branch, CommitInvariants, TransactionId } from '../../atomic-commit/index.ts'
import type { Outcome } from '../../base/index.ts'
import type { NodeId, WriteId } from '../../consensus/index.ts'
import type { Raft, RaftMessage } from '../../consensus/raft/index.ts'
import type { Host, ModelNode } from '../../sim/index.ts'
import type { CommitTypes, Letter } from '../atomic-commit/commit-model.ts'
import type { ParticipantSite } from '../atomic-commit/participant-site.ts'
import type { AnyMessage } from '../atomic-commit/site.ts'
import type { Transfer } from '../atomic-commit/transfer.ts'
import { hostWith } from '../host-with.ts'
import type { RaftTypes } from '../raft/raft-cluster.ts'
import type { LogNode } from '../replicated-log/log-node.ts'
import { nodeNumber } from '../replicated-log/node-ids.ts'
import { OwnRequests } from '../replicated-log/own-requests.ts'
import { COORDINATOR } from './coordinator-id.ts'
import { DecisionMachine } from './decision-machine.ts'
import { type OfficeDoor, OfficeHost } from './office-host.ts'
import type { Errand, OfficeTypes } from './office-types.ts'

/** Timeout of a forwarded proposal, which is lost if the leader has crashed. */
const ERRAND_MS = 1_000
/** Base of the participant's write numbers; the log's are lower. */
const OWN_WRITES = 2 ** 44

/** The parts of the run that a node uses. */
export interface OfficeSurroundings {
  readonly nodes: number
  readonly invariants: CommitInvariants
  startLog(host: Host<RaftTypes>, machine: DecisionMachine): LogNode<RaftMessage, Raft>
  startParticipant(host: Host<CommitTypes>): ParticipantSite
  branchesOf(transfer: Transfer): readonly Branch[]
  saw(counter: string): void
}

interface PendingErrand {
  /** The node to which it was forwarded. */
  readonly to: number
  readonly untilMs: number
  readonly ended: (outcome: Outcome, index: number) => void
}

/**
 * A server with a replica of the shared log and a participant. It becomes the coordinator on a client's request, while
 * the previous one may be dead, slow or still running.
 */
export class OfficeNode implements ModelNode<OfficeTypes>, OfficeDoor {
  readonly #host: Host<OfficeTypes>
  readonly #around: OfficeSurroundings
  readonly #machine = new DecisionMachine()
  readonly #own = new OwnRequests()
  readonly #log: LogNode<RaftMessage, Raft>
  readonly #participant: ParticipantSite
  readonly #errands = new Map<number, PendingErrand>()
  #nextErrand = 0
  #office: OfficeHost | undefined
  /** Requests that wait for this node to become the coordinator. */
  #waiting: { readonly request: number; readonly transfer: Transfer }[] = []
  /** Index of this node's fencing entry. It takes over once that is applied. */
  #vacatedAt = 0

  constructor(host: Host<OfficeTypes>, around: OfficeSurroundings) {
    this.#host = host
    this.#around = around
    this.#log = around.startLog(this.#own.hostOfLog(host), this.#machine)
    this.#participant = around.startParticipant(
      hostWith<CommitTypes>(host, {
        send: (_, { from, to, message }) => this.post(from, to, message),
        sendAfter: (write, _, letter) => {
          for (const node of this.#readersOf(letter.to)) host.sendAfter(OWN_WRITES + write, node, letter)
        },
        persist: (write, unit) => host.persist(OWN_WRITES + write, unit),
      }),
    )
  }

  get unfinished(): readonly TransactionId[] {
    return [...(this.#office?.unfinished ?? []), ...this.#participant.unfinished]
  }

  get counts(): readonly number[] {
    return this.#participant.counts
  }

  tick(): void {
    this.#giveUpErrands(({ untilMs }) => this.#host.monotonicMs >= untilMs)
    this.#log.tick()
    this.#participant.tick()
    this.#office?.tick()
    this.#carryOn()
  }

  receive(from: number, message: OfficeTypes['message']): void {
    if ('to' in message) this.#read(message)
    else if (message.type === 'propose') this.#proposeFor(from, message)
    else if (message.type === 'proposed') this.#errandEnded(message.errand, message.outcome, message.index)
    else this.#log.receive(from, message)
    this.#carryOn()
  }

  written(write: number): void {
    if (write < OWN_WRITES) this.#log.written(write)
    else this.#participant.written(Math.floor((write - OWN_WRITES) / 2) as WriteId)
    this.#carryOn()
  }

  unreachable(peer: number): void {
    this.#log.unreachable(peer)
    for (const [errand, { to }] of [...this.#errands])
      if (to === peer) this.#errandEnded(errand, 'unknown', 0)
    this.#carryOn()
  }

  request(request: number, { takesOffice, ...transfer }: OfficeTypes['operation']): void {
    if (this.#office) this.#office.commit(request, this.#around.branchesOf(transfer))
    else if (takesOffice) this.#takeOffice(request, transfer)
    else this.#host.answer(request, 'not-executed')
    this.#carryOn()
  }

  post(from: NodeId, to: NodeId, message: AnyMessage): void {
    const letter: Letter = { type: message.type, from, to, message }
    for (const node of this.#readersOf(to)) this.#host.send(node, letter)
  }

  propose(data: Uint8Array, ended: PendingErrand['ended']): void {
    const { role, leader } = this.#log.log.status()
    if (role === 'leader') this.#proposeHere(data, ended)
    else if (leader === undefined) ended('not-executed', 0)
    else {
      const to = nodeNumber(leader)
      const errand = this.#nextErrand++
      this.#errands.set(errand, { to, untilMs: this.#host.monotonicMs + ERRAND_MS, ended })
      this.#host.send(to, { type: 'propose', errand, data })
    }
  }

  saw(counter: string): void {
    this.#around.saw(counter)
  }

  /** Messages to the coordinator are broadcast. */
  #readersOf(to: NodeId): readonly number[] {
    if (to !== COORDINATOR) return [Number(to.slice(1))]
    return Array.from({ length: this.#around.nodes }, (_, node) => node)
  }

  #read({ from, to, message }: Letter): void {
    if (message.type === 'inquire') this.saw('doubt')
    if (to === COORDINATOR) this.#office?.receive(from, message)
    else this.#participant.receive(from, message)
  }

  #proposeHere(data: Uint8Array, ended: PendingErrand['ended']): void {
    this.#log.propose(
      this.#own.add((outcome, value) => ended(outcome, outcome === 'executed' ? (value as number) : 0)),
      data,
    )
  }

  #proposeFor(node: number, { errand, data }: Extract<Errand, { type: 'propose' }>): void {
    this.#proposeHere(data, (outcome, index) =>
      this.#host.send(node, { type: 'proposed', errand, outcome, index }),
    )
  }

  #errandEnded(errand: number, outcome: Outcome, index: number): void {
    const ended = this.#errands.get(errand)?.ended
    this.#errands.delete(errand)
    ended?.(outcome, index)
  }

  #giveUpErrands(isLost: (errand: PendingErrand) => boolean): void {
    for (const [number, errand] of [...this.#errands])
      if (isLost(errand)) this.#errandEnded(number, 'unknown', 0)
  }

  #takeOffice(request: number, transfer: Transfer): void {
    this.#waiting.push({ request, transfer })
    if (this.#waiting.length > 1) return
    this.propose(this.#machine.vacancy, (_, index) => {
      this.#vacatedAt = index
      if (index > 0) return
      for (const { request } of this.#waiting) this.#host.answer(request, 'not-executed')
      this.#waiting = []
    })
  }

  #carryOn(): void {
    this.#own.listen()
    if (this.#vacatedAt > 0 && this.#log.appliedIndex >= this.#vacatedAt) this.#begin()
    if (this.#office?.isOver) this.#office = undefined
  }

  #begin(): void {
    this.#vacatedAt = 0
    this.#office = new OfficeHost(this.#host, this, this.#around.invariants, this.#machine.records)
    for (const { request, transfer } of this.#waiting)
      this.#office.commit(request, this.#around.branchesOf(transfer))
    this.#waiting = []
  }
}
