import type { Run } from '../../../src/workflow/core/index.ts'
import type { Run as Simulation } from '../../simulator/index.ts'
import type { Script } from './script.ts'

/** Checks that a run receives each signal with a key once and in order, across its continuations. */
export class EventLedger {
  readonly #simulation: Pick<Simulation, 'saw' | 'violated'>
  /** By run: the keys in the order in which they were first stored. */
  readonly #accepted = new Map<string, readonly string[]>()

  constructor(simulation: Pick<Simulation, 'saw' | 'violated'>) {
    this.#simulation = simulation
  }

  stored({ id, record }: Run, { received = 0 }: Script, hasContinued: boolean): void {
    const held = record.signals.flatMap(({ key }) => key ?? [])
    const accepted = [...new Set([...(this.#accepted.get(id) ?? []), ...held])]
    this.#accepted.set(id, accepted)

    if (hasContinued && held.length > 0) this.#simulation.saw('event kept by a continuation')
    if (held.join() !== accepted.slice(received).join())
      this.#simulation.violated(
        'no event is lost or accepted twice',
        JSON.stringify({ id, accepted, received, held }),
      )
  }

  /** `number` counts the events that the function has received, including this one. */
  returned(id: string, number: number, value: string): void {
    const accepted = this.#accepted.get(id)
    this.#simulation.saw('event returned')
    if (accepted?.[number - 1] !== value)
      this.#simulation.violated(
        'events are received in order',
        JSON.stringify({ id, accepted, number, value }),
      )
  }
}
