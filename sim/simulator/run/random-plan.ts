import { assert } from '../../../src/platform/base/index.ts'
import type { Model } from '../model.ts'
import { below, chance, pick, type RandomSource, seededRandom } from '../random.ts'
import type { Fault, FaultKind } from './fault.ts'
import { CALM } from './fault-decisions.ts'
import { FAULTS, type FaultScope } from './faults.ts'
import type { Plan, PlannedOperation } from './plan.ts'
import { PROFILES, type Profile } from './profile.ts'

const CLIENTS = 8
const OPERATIONS = 200

/**
 * Generates the plan of a run, deterministically from the model, profile and seed. `given` overrides the model's random
 * settings.
 */
export function randomPlan(model: Model, profile: string, seed: number, given?: unknown): Plan {
  const { faults: kinds, demands, lasting } = profileOf(model, profile)
  const random = seededRandom(`${model.name}/${profile}/${seed}`)
  const nodes = pick(random, model.nodes)
  const drawn = model.settings(random, nodes, profileOf(model, profile))
  const settings = given ?? drawn
  const spare = randomSpare(random, model, nodes, settings)
  const scope: FaultScope = {
    nodes,
    // Progress needs the disks of a majority, so only one fixed minority may lose theirs.
    expendable: demands === 'progress' ? spare : Array.from({ length: nodes }, (_, node) => node),
    messageTypes: model.messageTypes ?? [],
  }
  const faultRate = pick(random, [0.1, 0.3, 0.8])
  return {
    protocol: model.name,
    profile,
    seed: random.uint32(),
    nodes,
    settings,
    ...(kinds.length === 0 ? { weather: CALM } : randomConditions(random)),
    faults: kinds
      .flatMap((kind) => (chance(random, faultRate) ? randomFaults(random, kind, scope, model) : []))
      .sort((a, b) => a.atMs - b.atMs),
    operations: randomOperations(random, model, nodes, settings),
    ...(lasting?.partialLinks
      ? { gone: [], cuts: randomCuts(random, spare, nodes) }
      : { gone: kinds.length === 0 || chance(random, 0.7) ? [] : spare }),
  }
}

export function profileOf({ name, profiles }: Model, profile: string): Profile {
  const found = profiles?.[profile] ?? PROFILES[profile]
  assert(found, `${name} has a profile ${profile}`)
  return found
}

/** Varies the fault rates between runs. Rare bugs appear when everything else is quiet, or under extreme rates. */
function randomConditions(random: RandomSource): Pick<Plan, 'weather' | 'writeMs'> {
  const share = (): number => pick(random, [0, 0, 0.01, 0.01, 0.2])
  return {
    weather: { lost: share(), copied: share(), late: share(), medianMs: pick(random, [0.2, 1, 5]) },
    writeMs: pick(random, [0.1, 1, 10]),
  }
}

function randomFaults(
  random: RandomSource,
  kind: FaultKind,
  scope: FaultScope,
  { timeoutMs, chaosMs }: Model,
): Fault[] {
  return Array.from({ length: pick(random, [1, 3, 8]) }, () => {
    const lastsMs = Math.ceil(timeoutMs * pick(random, [0.2, 1, 5]))
    const forMs = 1 + below(random, Math.min(chaosMs - 1, lastsMs))
    const atMs = below(random, chaosMs - forMs)
    const targets = FAULTS[kind].generate(random, scope)
    return targets ? [{ kind, atMs, forMs, ...targets }] : []
  }).flat()
}

function randomOperations(
  random: RandomSource,
  model: Model,
  nodes: number,
  settings: unknown,
): PlannedOperation[] {
  const everyMs = model.chaosMs / OPERATIONS
  const operations: PlannedOperation[] = []
  for (let number = 0; number < OPERATIONS; number++) {
    const atMs = Math.floor(number * everyMs + below(random, Math.ceil(everyMs)))
    const client = below(random, CLIENTS)
    const node = chance(random, 0.4) ? below(random, nodes) : undefined
    const operation = model.operation(random, number, settings)
    operations.push(node === undefined ? { atMs, client, operation } : { atMs, client, node, operation })
  }
  return operations
}

/** Cuts most links of the `spare` nodes. The other nodes stay fully connected. */
function randomCuts(random: RandomSource, spare: readonly number[], nodes: number): [number, number][] {
  const direction = pick(random, ['both', 'both', 'outgoing', 'incoming'])
  const cuts: [number, number][] = []
  for (const node of spare)
    for (let other = 0; other < nodes; other++) {
      if (other === node || !chance(random, 0.7)) continue
      if (direction !== 'incoming') cuts.push([node, other])
      if (direction !== 'outgoing') cuts.push([other, node])
    }
  return cuts
}

/** Picks as many nodes as the protocol can lose. */
function randomSpare(random: RandomSource, model: Model, nodes: number, settings: unknown): number[] {
  const first = below(random, nodes)
  return Array.from({ length: model.spare?.(nodes, settings) ?? 0 }, (_, i) => (first + i) % nodes)
}
