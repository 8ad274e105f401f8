import type { Run } from '../../../src/workflow/core/index.ts'
import type { Run as Simulation } from '../../simulator/index.ts'
import { LIMITS } from './script.ts'

/** Checks the limit and the order of the runs that have a key. */
export class KeyLedger {
  readonly #simulation: Pick<Simulation, 'violated'>
  /** By key: its runs, in the order in which their starts have committed. */
  readonly #runs = new Map<string, Map<string, Run>>()
  /** The runs that have had a place or an outcome. After a restart, they have no claim to a position. */
  readonly #served = new Set<string>()

  constructor(simulation: Pick<Simulation, 'violated'>) {
    this.#simulation = simulation
  }

  stored(row: Run, key: string): void {
    const runs = this.#runs.get(key) ?? new Map<string, Run>()
    const before = runs.get(row.id)?.record
    this.#runs.set(key, runs.set(row.id, row))

    const { place, outcome, journal } = row.record
    if (!place && !outcome && journal.length > (before?.journal.length ?? 0))
      this.#simulation.violated('no operation begins without a place', row.id)
    if (place || outcome) this.#served.add(row.id)
  }

  /** Checks the rows after a whole commit. */
  check(): void {
    for (const [key, runs] of this.#runs) {
      const all = [...runs.values()]
      if (this.#holdersOf(key) > LIMITS.perKey.limit) this.#simulation.violated('a key keeps its limit', key)

      const first = all.findIndex(({ id }) => !this.#served.has(id))
      if (first >= 0 && all.slice(first).some(({ record }) => record.place))
        this.#simulation.violated('the runs of a key get their places in the order of their starts', key)
    }
  }

  /** True if the run waits for a place, and none is free. */
  isBlocked({ key }: Run): boolean {
    return key !== undefined && this.#holdersOf(key) === LIMITS.perKey.limit
  }

  #holdersOf(key: string): number {
    return [...(this.#runs.get(key)?.values() ?? [])].filter(({ record }) => record.place).length
  }
}
