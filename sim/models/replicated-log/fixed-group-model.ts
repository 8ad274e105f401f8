import type { FixedGroupSetup, LogOptions } from '../../../src/protocols/consensus/index.ts'
import {
  below,
  chance,
  type Host,
  type Model,
  type Profile,
  pick,
  type RandomSource,
} from '../../simulator/index.ts'
import { LOG_PROFILES, randomLimits } from './log-profiles.ts'
import type { LogOperation } from './log-types.ts'
import { randomMapOperation } from './map-machine.ts'
import { memberOf, nodeId } from './node-ids.ts'

/** The random settings of a run of ZAB or Multi-Paxos. */
export interface FixedGroupSettings<Options = LogOptions> {
  readonly nodes: number
  /** Entries after which a node takes a snapshot. */
  readonly snapshotAfter: number
  /** Share of the operations that are leadership transfers. */
  readonly transfers: number
  /** Share of the operations that are bursts of writes. */
  readonly bursts: number
  readonly options: Options
}

/** The parts that the models of ZAB and Multi-Paxos share. */
export const FIXED_GROUP_MODEL: Pick<Model, 'nodes' | 'tickMs' | 'timeoutMs' | 'chaosMs' | 'recoveryMs'> & {
  readonly profiles: NonNullable<Model['profiles']>
  readonly probe: LogOperation
  spare(nodes: number): number
  operation(random: RandomSource, number: number, settings: FixedGroupSettings): LogOperation
} = {
  nodes: [3, 3, 5],
  tickMs: 20,
  timeoutMs: 500,
  chaosMs: 10_000,
  recoveryMs: 10_000,
  profiles: LOG_PROFILES,
  spare: (nodes) => Math.floor((nodes - 1) / 2),
  operation: (random, number, { nodes, transfers, bursts }) => {
    if (chance(random, transfers)) return { f: 'transfer', to: below(random, nodes) }
    return chance(random, bursts)
      ? { f: 'burst', writes: 2 + below(random, 5) }
      : randomMapOperation(random, number)
  },
  probe: { f: 'put', key: 'probe', value: 'probe' },
}

export function randomFixedGroupSettings(
  random: RandomSource,
  nodes: number,
  profile?: Profile,
): FixedGroupSettings {
  return {
    nodes,
    snapshotAfter: pick(random, [3, 10, 1000]),
    transfers: pick(random, [0, 0, 0.05, 0.2]),
    bursts: pick(random, [0, 0.1, 0.5]),
    options: randomLimits(random, profile),
  }
}

export function fixedGroupSetup<Options>(
  { node, seed }: Pick<Host, 'node' | 'seed'>,
  { nodes, options }: FixedGroupSettings<Options>,
): FixedGroupSetup<Options> {
  const members = Array.from({ length: nodes }, (_, member) => memberOf(member))
  return { id: nodeId(node), incarnation: seed, members, options }
}
