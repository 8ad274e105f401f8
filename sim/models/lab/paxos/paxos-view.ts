import type { Ballot } from '../../../../src/protocols/consensus/paxos/index.ts'
import type { LiveNode } from '../../../simulator/index.ts'
import type { PaxosNode } from '../../paxos/paxos-node.ts'
import type { PaxosTypes } from '../../paxos/paxos-types.ts'
import type { Labels } from '../scene.ts'

/** The displayed state of a node of single-decree Paxos. */
export interface PaxosView {
  readonly isUp: boolean
  /** The highest ballot that the acceptor has promised. */
  readonly promised: string | undefined
  readonly accepted: { readonly ballot: string; readonly value: string } | undefined
  /** False while the acceptor's state is being written. */
  readonly isDurable: boolean
  /** The value that the learner knows to be chosen. */
  readonly chosen: string | undefined
}

/** The one decision that the scenes make. */
export const DECISION = 0

export function paxosView({ core, disk, pendingWrites }: LiveNode<PaxosTypes>): PaxosView {
  const state = pendingWrites.at(-1)?.state ?? disk.states.get(DECISION)
  const chosen = (core as PaxosNode | undefined)?.chosen(DECISION)
  return {
    isUp: core !== undefined,
    promised: state && ballotText(state.promised),
    accepted: state?.accepted && {
      ballot: ballotText(state.accepted.ballot),
      value: valueText(state.accepted.value),
    },
    isDurable: pendingWrites.length === 0,
    chosen: chosen && valueText(chosen),
  }
}

export const PAXOS_LABELS: Labels<PaxosTypes> = {
  message({ message }) {
    switch (message.type) {
      case 'prepare':
        return `Prepare(${ballotText(message.ballot)})`
      case 'promise': {
        const accepted = message.accepted ? `, ${valueText(message.accepted.value)}` : ''
        return `Promise(${ballotText(message.ballot)}${accepted})`
      }
      case 'accept':
        return `Accept(${ballotText(message.ballot)}, ${valueText(message.value)})`
      case 'accepted':
        return `Accepted(${ballotText(message.ballot)})`
      case 'refuse':
        return `Nack(${ballotText(message.ballot)})`
      case 'chosen':
        return `Chosen(${valueText(message.value)})`
    }
  },
  request: ({ value }) => `propose(${value})`,
  result: String,
}

/** `2.3` is round 2 of node n3. The model counts its nodes from 0, the page from 1. */
function ballotText({ round, node }: Ballot): string {
  return `${round}.${Number(node.slice(1)) + 1}`
}

function valueText(value: Uint8Array): string {
  return new TextDecoder().decode(value)
}
