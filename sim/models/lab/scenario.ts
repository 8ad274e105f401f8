import type { Plan, Playback } from '../../simulator/index.ts'
import type { Address } from './address.ts'
import { annotate, type RunLabels } from './annotations.ts'
import { planWith, play, type Scene } from './scene.ts'
import { type SpaceTime, spaceTimeOf } from './space-time.ts'
import { type Step, stepsOf } from './steps.ts'

/** A page of the lab with its own URL: one scene, or several side by side on one clock. */
export interface Scenario {
  /** The name in the lab's URLs, and the key of its texts. */
  readonly name: string
  /** `protocols` are free to explore, with any seed. The others are the guided scenarios of the gallery. */
  readonly group: 'protocols' | 'raft' | 'consensus' | 'commit' | 'practice'
  readonly scenes: readonly Scene[]
  /** Start of the playback. Default 0. */
  readonly startMs?: number
  /** End of the playback. Default: the fault phase of the first scene's model. */
  readonly endMs?: number
}

/** A scenario with the user's actions, simulated to its end. */
export interface ScenarioRun {
  readonly startMicros: number
  readonly endMicros: number
  readonly scenes: readonly SceneRun[]
}

export interface SceneRun {
  readonly scene: Omit<Scene, 'labels'> & { readonly labels: RunLabels }
  readonly plan: Plan
  readonly playback: Playback<unknown>
  readonly steps: readonly Step[]
  readonly spaceTime: SpaceTime
}

/** Captions name nodes and values, so a guided scenario always plays the same run. */
const GUIDED_SEED = 1

/** Returns undefined if an action names a scene or a node that the scenario does not have. */
export function runScenario(
  { group, scenes, startMs = 0, endMs = scenes[0]!.model.chaosMs }: Scenario,
  { seed, actions }: Pick<Address, 'seed' | 'actions'>,
): ScenarioRun | undefined {
  const plans = scenes.map((scene, number) =>
    planWith(
      scene,
      group === 'protocols' ? seed : GUIDED_SEED,
      actions.filter(({ scene: place = 0 }) => place === number),
    ),
  )
  if (actions.some(({ scene = 0, nodes }) => Math.max(...nodes) >= (plans[scene]?.nodes ?? 0)))
    return undefined
  const [startMicros, endMicros] = [startMs * 1000, endMs * 1000]
  return {
    startMicros,
    endMicros,
    scenes: scenes.map((scene, number) => {
      const plan = plans[number]!
      const playback = play(scene, plan)
      const labels = annotate(scene, playback, endMicros)
      const spaceTime = spaceTimeOf(plan, playback, labels, startMicros, endMicros)
      return {
        scene: { ...scene, labels },
        plan,
        playback,
        steps: stepsOf(scene, playback, endMicros),
        spaceTime,
      }
    }),
  }
}
