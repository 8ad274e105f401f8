import { runScenario, SCENARIOS } from '../../sim/models/lab/index.ts'

export function scenario(name: string) {
  return SCENARIOS.find((one) => one.name === name)!
}

/** The scenes of a scenario, simulated without user actions, with accessors for assertions. */
export function run(name: string, seed = 1) {
  const { scenes, endMicros } = runScenario(scenario(name), { seed, actions: [] })!
  return scenes.map(({ playback, steps, spaceTime }) => {
    const at = (ms: number) => playback.frame(playback.frameAt(ms * 1000))!.nodes
    const stepMs = (step: string) => steps.find((one) => one.name === step)!.atMicros! / 1000
    const texts = (...types: string[]) => spaceTime.notes.filter(({ type }) => types.includes(type))
    return {
      steps,
      spaceTime,
      stepMs,
      /** The views of the nodes at a time in ms, or at a step. */
      at: (moment: number | string) => at(typeof moment === 'string' ? stepMs(moment) + 1e-6 : moment),
      end: at(endMicros / 1000),
      violation: playback.violation?.invariant,
      /** The labels of the messages, in order. */
      sent: texts('sent').map(({ text }) => text),
      /** The clients' results, in order. */
      results: texts('executed', 'not-executed', 'unknown').map(({ type, text }) => `${type} ${text}`.trim()),
    }
  })
}
