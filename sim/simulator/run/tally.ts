import type { Model } from '../model.ts'
import type { RunResult, Violation } from './simulation.ts'

/** The totals of many runs, as plain JSON. */
export interface TallySummary {
  readonly seeds: number
  readonly events: number
  readonly virtualHours: number
  /** Number of faults, by kind. */
  readonly faults: Readonly<Record<string, number>>
  /** Number of runs that reached each coverage counter. */
  readonly coverage: Readonly<Record<string, number>>
  readonly violations: readonly (Violation & { readonly seed: number })[]
}

/** Aggregates run results, and summaries from other threads. */
export class Tally {
  #seeds = 0
  #events = 0
  #virtualHours = 0
  readonly #faults: Record<string, number> = {}
  readonly #coverage: Record<string, number>
  readonly #violations: (Violation & { readonly seed: number })[] = []

  constructor({ counters }: Pick<Model, 'counters'>) {
    this.#coverage = Object.fromEntries(counters.map((counter) => [counter, 0]))
  }

  add(seed: number, { events, virtualMs, violation, faults, seen }: RunResult): void {
    this.merge({
      seeds: 1,
      events,
      virtualHours: virtualMs / 3_600_000,
      faults,
      coverage: Object.fromEntries(Object.keys(seen).map((counter) => [counter, 1])),
      violations: violation ? [{ seed, ...violation }] : [],
    })
  }

  merge(other: TallySummary): void {
    this.#seeds += other.seeds
    this.#events += other.events
    this.#virtualHours += other.virtualHours
    addTo(this.#faults, other.faults)
    addTo(this.#coverage, other.coverage)
    this.#violations.push(...other.violations)
  }

  summary(): TallySummary {
    return {
      seeds: this.#seeds,
      events: this.#events,
      virtualHours: this.#virtualHours,
      faults: this.#faults,
      coverage: this.#coverage,
      violations: [...this.#violations].sort((a, b) => a.seed - b.seed),
    }
  }
}

/** The coverage requirements that these runs miss; empty if they meet all. */
export function shortfallsOf(
  { quota }: Pick<Model, 'quota'>,
  { seeds, events, coverage }: Pick<TallySummary, 'seeds' | 'events' | 'coverage'>,
): readonly string[] {
  const shortfalls: string[] = []
  for (const [counter, runs] of Object.entries(coverage)) {
    const share = quota?.shares[counter] ?? 0
    if (runs === 0) shortfalls.push(`no run has seen "${counter}"`)
    else if (runs < share * seeds)
      shortfalls.push(
        `below its quota: ${runs} of ${seeds} runs have seen "${counter}", not ${Math.round(100 * share)} %`,
      )
  }
  if (quota && events < quota.eventsPerRun * seeds)
    shortfalls.push(
      `below its quota: ${Math.floor(events / seeds)} events per run, not ${quota.eventsPerRun}`,
    )
  return shortfalls
}

function addTo(sums: Record<string, number>, more: Readonly<Record<string, number>>): void {
  for (const [name, count] of Object.entries(more)) sums[name] = (sums[name] ?? 0) + count
}
