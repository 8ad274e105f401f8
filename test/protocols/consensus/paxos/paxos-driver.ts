import type { PaxosInvariants } from '../../../../sim/models/paxos/invariants.ts'
import type { Instant, NodeId, RequestId, WriteId } from '../../../../src/protocols/consensus/index.ts'
import {
  type Ballot,
  compareBallots,
  Paxos,
  type PaxosInput,
  type PaxosMessage,
  type PaxosOptions,
  type PaxosOutput,
  type PaxosWrite,
} from '../../../../src/protocols/consensus/paxos/index.ts'
import type { Driver, Process, Role } from '../../../by-hand/process.ts'

type PaxosProcess = Process<PaxosMessage, PaxosWrite>

/** A node of Paxos, by hand. Values are short texts. */
export class PaxosDriver implements Driver<PaxosMessage, PaxosWrite>, PaxosOutput {
  readonly core: Paxos
  readonly #process: PaxosProcess
  readonly #invariants: PaxosInvariants

  constructor(process: PaxosProcess, core: Paxos, invariants: PaxosInvariants) {
    this.#process = process
    this.core = core
    this.#invariants = invariants
  }

  propose(id: RequestId, value: string): void {
    this.#step({ type: 'propose', id, now: this.#now, value: new TextEncoder().encode(value) })
  }

  tick(): void {
    this.#step({ type: 'tick', now: this.#now })
  }

  receive(from: NodeId, message: PaxosMessage): void {
    this.#step({ type: 'message', from, now: this.#now, message })
  }

  written(id: WriteId): void {
    this.#step({ type: 'written', id })
  }

  persist(write: PaxosWrite): void {
    this.#process.persist(write)
  }

  sendNow(to: NodeId, message: PaxosMessage): void {
    if (message.type === 'accept') this.#invariants.proposed(this.#process.id, message.ballot, message.value)
    this.#process.send(to, message)
  }

  sendAfter(write: WriteId, to: NodeId, message: PaxosMessage): void {
    this.#process.sendAfter(write, to, message)
  }

  proposalEnded(_id: RequestId, value: Uint8Array): void {
    this.#process.trace(`answers its client: ${textOf(value)}`)
  }

  dropped(reason: string): void {
    this.#process.trace(`ignores it: ${reason}`)
  }

  trace(event: string): void {
    this.#process.trace(event)
  }

  get #now(): Instant {
    const { nowMs } = this.#process
    return { monotonicMs: nowMs, wallMs: nowMs }
  }

  #step(input: PaxosInput): void {
    const before = this.core.chosen
    this.core.step(input, this)
    if (before || !this.core.chosen) return
    this.#invariants.learned(this.#process.id, this.core.chosen)
    this.#process.trace(`knows that it is ${textOf(this.core.chosen)}`)
  }
}

export function paxosRole(
  nodes: readonly NodeId[],
  invariants: PaxosInvariants,
  options: PaxosOptions,
): Role<PaxosMessage, PaxosWrite> {
  return {
    run(process) {
      const seed = nodes.indexOf(process.id) + 1
      const setup = { id: process.id, nodes, seed, options }
      return new PaxosDriver(process, new Paxos(setup, process.writes.at(-1)?.state), invariants)
    },
    stored: (node, { state }) => invariants.wrote(node, state),
    shown: ({ state: { promised, accepted } }) => [
      accepted && compareBallots(accepted.ballot, promised) === 0
        ? `${textOf(accepted.value)} accepted in ballot ${shownBallot(promised)}`
        : `ballot ${shownBallot(promised)} promised`,
    ],
  }
}

export function shownBallot({ round, node }: Ballot): string {
  return `${round}${node}`
}

export function textOf(value: Uint8Array): string {
  return new TextDecoder().decode(value)
}
