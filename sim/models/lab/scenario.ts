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
  /** End of the playback, unless the user's actions prolong it. Default: the fault phase of the first scene's model. */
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
  /** The instant at which the user leaves the script of a guided scene. Infinity without an action. */
  readonly firstActionMicros: number
  /** The instant from which the scene takes no action: that of its violation, or the limit of all runs. */
  readonly stopMicros: number
  readonly spaceTime: SpaceTime
}

/** Captions name nodes and values, so a guided scenario always plays the same run. */
const GUIDED_SEED = 1

/** Time for which a run goes on after the user's last action. It is longer than the timeouts of all scenes. */
const AFTER_ACTION_MS = 2_000

/** Limit on the time of an action, because each action simulates the whole run again. */
const ACTION_MICROS_MAX = 60_000_000

/** Returns undefined if an action is too late, or names a scene or a node that the scenario does not have. */
export function runScenario(
  { group, scenes, startMs = 0, endMs = scenes[0]!.model.chaosMs }: Scenario,
  { seed, actions }: Pick<Address, 'seed' | 'actions'>,
): ScenarioRun | undefined {
  if (actions.some(({ atMicros }) => atMicros > ACTION_MICROS_MAX)) return undefined
  const lastMs = Math.max(
    endMs,
    ...actions.map(({ atMicros }) => Math.ceil(atMicros / 1000) + AFTER_ACTION_MS),
  )
  const actionsIn = (number: number) => actions.filter(({ scene = 0 }) => scene === number)

  const plans = scenes.map((scene, number) => {
    // The user's faults must still be active at the last instant, from which the next action may continue the run.
    const chaosMs = Math.max(scene.model.chaosMs, actions.length > 0 ? lastMs + 1 : 0)
    return planWith(scene, group === 'protocols' ? seed : GUIDED_SEED, actionsIn(number), chaosMs)
  })
  if (actions.some(({ scene = 0, nodes }) => Math.max(...nodes) >= (plans[scene]?.nodes ?? 0)))
    return undefined

  const [startMicros, endMicros] = [startMs * 1000, lastMs * 1000]
  return {
    startMicros,
    endMicros,
    scenes: scenes.map((scene, number) => {
      const plan = plans[number]!
      const playback = play(scene, plan)
      const labels = annotate(scene, playback, endMicros)
      const spaceTime = spaceTimeOf(plan, playback, labels, startMicros, endMicros)
      const firstActionMicros = Math.min(...actionsIn(number).map(({ atMicros }) => atMicros))
      const violationMicros = Math.round((playback.violation?.atMs ?? Number.POSITIVE_INFINITY) * 1000)
      return {
        scene: { ...scene, labels },
        plan,
        playback,
        steps: stepsOf(scene, playback, Math.min(endMicros, firstActionMicros - 1)),
        firstActionMicros,
        stopMicros: Math.min(violationMicros, ACTION_MICROS_MAX),
        spaceTime,
      }
    }),
  }
}
