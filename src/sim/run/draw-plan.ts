import { assert } from '../../base/index.ts'
import type { Model } from '../model.ts'
import { below, chance, type Draws, pick, seededRandom } from '../random.ts'
import { CALM } from './fates.ts'
import { FAULTS, type Fault, type FaultKind, type Scene } from './faults.ts'
import type { Plan, PlannedOperation } from './plan.ts'
import { PROFILES, type Profile } from './profile.ts'

const CLIENTS = 8
const OPERATIONS = 200

/**
 * Everything that chance decides of one run: the same for the same model, profile and seed. `given` takes the place of
 * the settings that the model would draw.
 */
export function drawPlan(model: Model, profile: string, seed: number, given?: unknown): Plan {
  const { faults: kinds, demands } = profileOf(model, profile)
  const random = seededRandom(`${model.name}/${profile}/${seed}`)
  const nodes = pick(random, model.nodes)
  const drawn = model.settings(random, nodes)
  const settings = given ?? drawn
  const spare = drawSpare(random, model, nodes, settings)
  const scene: Scene = {
    nodes,
    // Whoever must achieve something again needs the others' disks: those that are lost are of one minority.
    expendable: demands === 'progress' ? spare : Array.from({ length: nodes }, (_, node) => node),
    messageTypes: model.messageTypes ?? [],
  }
  const wildness = pick(random, [0.1, 0.3, 0.8])
  return {
    protocol: model.name,
    profile,
    seed: random.uint32(),
    nodes,
    settings,
    ...(kinds.length === 0 ? { weather: CALM } : drawWeather(random)),
    faults: kinds
      .flatMap((kind) => (chance(random, wildness) ? drawFaults(random, kind, scene, model) : []))
      .sort((a, b) => a.atMs - b.atMs),
    operations: drawOperations(random, model, nodes, settings),
    gone: kinds.length === 0 || chance(random, 0.7) ? [] : spare,
  }
}

export function profileOf({ name, profiles }: Model, profile: string): Profile {
  const found = profiles?.[profile] ?? PROFILES[profile]
  assert(found, `${name} has a profile ${profile}`)
  return found
}

/** Uniform chances would make every run alike: what is rare happens where all else is quiet, or where it is wild. */
function drawWeather(random: Draws): Pick<Plan, 'weather' | 'writeMs'> {
  const share = (): number => pick(random, [0, 0, 0.01, 0.01, 0.2])
  return {
    weather: { lost: share(), copied: share(), late: share(), medianMs: pick(random, [0.2, 1, 5]) },
    writeMs: pick(random, [0.1, 1, 10]),
  }
}

function drawFaults(random: Draws, kind: FaultKind, scene: Scene, { patienceMs, chaosMs }: Model): Fault[] {
  return Array.from({ length: pick(random, [1, 3, 8]) }, () => {
    const lastsMs = Math.ceil(patienceMs * pick(random, [0.2, 1, 5]))
    const forMs = 1 + below(random, Math.min(chaosMs - 1, lastsMs))
    const atMs = below(random, chaosMs - forMs)
    const victims = FAULTS[kind].draw(random, scene)
    return victims ? [{ kind, atMs, forMs, ...victims }] : []
  }).flat()
}

function drawOperations(random: Draws, model: Model, nodes: number, settings: unknown): PlannedOperation[] {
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

/** As many nodes as the others can do without. */
function drawSpare(random: Draws, model: Model, nodes: number, settings: unknown): number[] {
  const first = below(random, nodes)
  return Array.from({ length: model.spare?.(nodes, settings) ?? 0 }, (_, i) => (first + i) % nodes)
}
