import type { Fault, LiveNode } from '../../../simulator/index.ts'
import { steadyPlan, withFaults, withRequests } from '../plans.ts'
import type { Scene } from '../scene.ts'
import { client, happens, receives, sends } from '../steps.ts'
import { GENERATOR, GeneratorNode, type SnowflakeTypes, snowflakeModel } from './snowflake-model.ts'

/** The displayed state of the application or the database. */
export interface SnowflakeView {
  readonly isUp: boolean
  /** The application's wall clock at the last event, in ms since the epoch of its ids. */
  readonly clockMs: number | undefined
  /** The ids that the application has generated, or the database's primary keys. */
  readonly ids: readonly string[]
}

type SnowflakeScene = Scene<SnowflakeView, SnowflakeTypes>

/** The third request comes at the wall-clock time of the first. */
const REQUESTS_MS = [20, 50, 80, 140, 340]
const JUMPS: readonly Fault[] = [
  { kind: 'wall-jump', atMs: 70, forMs: 0, nodes: [GENERATOR], amount: -60 },
  { kind: 'wall-jump', atMs: 120, forMs: 0, nodes: [GENERATOR], amount: -1_200 },
]

/** A generator that trusts the clock repeats an id. */
export const clockSnowflakeScene: SnowflakeScene = clockGoesBack('clock', {
  first: client('answered', 0),
  back: happens('fault'),
  repeated: sends('Insert'),
  duplicate: receives('Insert'),
})

/** fenbu's generator continues on logical time, and refuses while the clock is too far behind. */
export const fenbuSnowflakeScene: SnowflakeScene = clockGoesBack('fenbu', {
  first: client('answered', 0),
  back: happens('fault'),
  continued: sends('Insert'),
  further: happens('fault'),
  refused: client('answered', 3),
  resumed: client('answered', 4),
})

function clockGoesBack(
  generator: SnowflakeTypes['settings']['generator'],
  steps: NonNullable<SnowflakeScene['steps']>,
): SnowflakeScene {
  const setup = { model: snowflakeModel, nodes: 2, settings: { generator } }
  const requests = REQUESTS_MS.map((atMs) => ({ atMs, node: GENERATOR, operation: null }))
  return {
    kind: 'snowflake',
    model: snowflakeModel,
    isLabOnly: true,
    plan: (seed) => withFaults(withRequests(steadyPlan(setup, seed), ...requests), ...JUMPS),
    view: snowflakeView,
    labels: {
      message: ({ type, id }) => (type === 'Insert' ? `Insert(${id})` : type),
      request: () => 'next()',
      result: (code) => String(code ?? ''),
    },
    asks: (nodes) => (nodes[GENERATOR]!.isUp ? [GENERATOR] : []),
    operation: () => null,
    steps,
  }
}

function snowflakeView({ core, disk }: LiveNode<SnowflakeTypes>): SnowflakeView {
  const own = core instanceof GeneratorNode ? core : undefined
  return { isUp: core !== undefined, clockMs: own?.clockMs, ids: own?.ids ?? disk.record.keys }
}
