import { type AnyMessage, INITIAL_COUNT } from '../../../sim/models/index.ts'
import {
  type AtomicCommit,
  type Termination,
  threePhaseCommit,
  twoPhaseCommit,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import type { Casting } from '../../by-hand/play.ts'
import { CommitWorld } from './commit-world.ts'

/**
 * The setups of a scenario: `2pc a b`, `3pc survivors a b`; the coordinator is `c`. They add the command
 *
 *     commit a b [a=looks] [b=cannot]
 *
 * a transaction in which the first gets one thing from each of the others.
 */
export const CASTS: Readonly<Record<string, Casting<AnyMessage>>> = {
  '2pc': (participants, trace) => castOf(twoPhaseCommit, participants, trace),
  '3pc': ([termination, ...participants], trace) =>
    castOf(threePhaseCommit(termination as Termination), participants, trace),
}

function castOf(
  protocol: AtomicCommit<AnyMessage>,
  participants: readonly string[],
  trace: (line: string) => void,
): ReturnType<Casting<AnyMessage>> {
  const world = new CommitWorld(protocol, participants as readonly NodeId[], {
    told: (node, event) => trace(`${node} ${event}`),
    violated: (invariant, detail) => trace(`!! ${invariant}: ${detail}`),
  })
  return {
    world,
    stepMs: 500,
    command(name, args) {
      if (name !== 'commit') throw new Error(`a scenario has no command ${name}`)
      world.commit(workOf(args))
    },
    get state() {
      return world.participants.map((id) => {
        const unfinished = world.unfinished(id)
        const rest = unfinished?.length ? `, and is not done with ${unfinished}` : ''
        return `${id} has ${world.gained(id)}${unfinished ? rest : ' on disk'}`
      })
    },
    shown: (message) => `${message.type === 'state' ? message.state : message.type} ${message.transaction}`,
  }
}

function workOf(args: readonly string[]): readonly (readonly [NodeId, number])[] {
  const parts = args.map((arg) => arg.split('=') as [NodeId, string?])
  const givers = parts.slice(1).filter(([, how]) => how !== 'looks').length
  return parts.map(([node, how], place) => {
    // More than the stock can ever be.
    if (how === 'cannot') return [node, INITIAL_COUNT + 1]
    if (how === 'looks') return [node, 0]
    return [node, place === 0 ? Math.max(1, givers) : -1]
  })
}
