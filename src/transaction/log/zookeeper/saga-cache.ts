import { isDue } from '../work-lease.ts'

/** What a process has last read or written of a saga. Times are those of the servers. */
export interface SagaSummary {
  readonly seenMs: number
  /** Undefined while it is open. */
  readonly dueMs: number | undefined
  readonly steps: readonly string[]
}

/** Tells which nodes of sagas are worth reading. A note that is out of date costs a read or some time, and nothing else. */
export class SagaCache {
  readonly #notes = new Map<string, SagaSummary>()
  readonly #againMs: number
  /** Those of the last look. */
  #before: ReadonlySet<string> | undefined

  /** `againMs`: after so long, one that is open or waits for other steps may have become the business of this process. */
  constructor(againMs: number) {
    this.#againMs = againMs
  }

  note(node: string, note: SagaSummary): void {
    this.#notes.set(node, note)
  }

  forget(node: string): void {
    this.#notes.delete(node)
  }

  keepOnly(nodes: ReadonlySet<string>): void {
    for (const node of this.#notes.keys()) if (!nodes.has(node)) this.#notes.delete(node)
  }

  /** A decision stays. */
  isDecided(node: string): boolean {
    return this.#notes.get(node)?.dueMs !== undefined
  }

  /** One look: those of which too little is known. New ones are left for the next, which a healthy saga does not live to see. */
  toRefresh(nodes: ReadonlySet<string>, steps: readonly string[], nowMs: number): readonly string[] {
    const before = this.#before ?? nodes
    this.#before = nodes
    return [...nodes].filter((node) => {
      const note = this.#notes.get(node)
      if (note === undefined) return before.has(node)
      return !canSettle(note, steps) && isDue(Math.max(note.dueMs ?? 0, note.seenMs + this.#againMs), nowMs)
    })
  }

  /** Those that seem free for who knows these steps; first what has waited longest. */
  free(steps: readonly string[], nowMs: number): readonly string[] {
    return [...this.#notes]
      .filter(([, note]) => isFree(note, steps, nowMs))
      .sort(([, a], [, b]) => a.dueMs! - b.dueMs!)
      .map(([node]) => node)
  }
}

export function isFree(note: SagaSummary, steps: readonly string[], nowMs: number): boolean {
  return canSettle(note, steps) && isDue(note.dueMs!, nowMs)
}

function canSettle(note: SagaSummary, steps: readonly string[]): boolean {
  return note.dueMs !== undefined && note.steps.every((step) => steps.includes(step))
}
