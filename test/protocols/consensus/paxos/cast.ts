import { PaxosInvariants } from '../../../../sim/models/paxos/invariants.ts'
import type { NodeId, RequestId } from '../../../../src/protocols/consensus/index.ts'
import type { PaxosMessage, PaxosOptions } from '../../../../src/protocols/consensus/paxos/index.ts'
import type { Casting } from '../../../by-hand/play.ts'
import { World } from '../../../by-hand/world.ts'
import { PaxosDriver, paxosRole, shownBallot, textOf } from './paxos-driver.ts'

/**
 * The setups of a scenario: `paxos a b d`, or `hasty a b d`, whose nodes retry without backoff. They add the command
 *
 *     propose a red
 */
export const CASTS: Readonly<Record<string, Casting<PaxosMessage>>> = {
  paxos: (nodes, trace) => castOf(nodes as readonly NodeId[], {}, trace),
  hasty: (nodes, trace) => castOf(nodes as readonly NodeId[], { backOffMs: 0 }, trace),
}

function castOf(
  nodes: readonly NodeId[],
  options: PaxosOptions,
  trace: (line: string) => void,
): ReturnType<Casting<PaxosMessage>> {
  const world = new World<PaxosMessage>({ told: (node, event) => trace(`${node} ${event}`) })
  const invariants = new PaxosInvariants(nodes, (invariant, detail) => trace(`!! ${invariant}: ${detail}`))
  const role = paxosRole(nodes, invariants, options)
  for (const node of nodes) world.add(node, role)
  let requests = 0
  return {
    world,
    stepMs: 50,
    command(name, [node, value]) {
      if (name !== 'propose') throw new Error(`a scenario has no command ${name}`)
      const { driver } = world.process(node as NodeId)
      if (driver instanceof PaxosDriver) driver.propose(++requests as RequestId, value!)
    },
    get state() {
      return nodes.map((node) => {
        const { driver } = world.process(node)
        const chosen = driver instanceof PaxosDriver ? driver.core.chosen : undefined
        return `${node} ${chosen ? `knows that it is ${textOf(chosen)}` : 'knows nothing'}`
      })
    },
    shown,
  }
}

function shown(message: PaxosMessage): string {
  switch (message.type) {
    case 'prepare':
    case 'accepted':
      return `${message.type} ${shownBallot(message.ballot)}`
    case 'promise': {
      const { ballot, accepted } = message
      const before = accepted ? `, after ${textOf(accepted.value)} in ${shownBallot(accepted.ballot)}` : ''
      return `promise ${shownBallot(ballot)}${before}`
    }
    case 'accept':
      return `accept ${shownBallot(message.ballot)} ${textOf(message.value)}`
    case 'refuse':
      return `refuse ${shownBallot(message.ballot)} for ${shownBallot(message.promised)}`
    case 'chosen':
      return `chosen ${textOf(message.value)}`
  }
}
