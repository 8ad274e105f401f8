import { isDue } from '../../../sql/internal.ts'

/** The last known state of a saga. Times are by the servers' clock. */
export interface SagaSummary {
  readonly seenMs: number
  /** Undefined while the saga is open. */
  readonly dueMs: number | undefined
  readonly steps: readonly string[]
}

/** Selects the saga znodes that a poll has to read. A stale entry costs only an extra read or a delay. */
export class SagaCache {
  readonly #notes = new Map<string, SagaSummary>()
  readonly #againMs: number
  /** The znodes of the previous poll. */
  #before: ReadonlySet<string> | undefined

  /** `againMs`: interval at which a saga that is open, or has steps unknown to this process, is read again. */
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

  /** A decision never changes, so this is never stale. */
  isDecided(node: string): boolean {
    return this.#notes.get(node)?.dueMs !== undefined
  }

  /** The znodes to read in this poll. New ones wait for the next poll, by which time a healthy saga is gone. */
  toRefresh(nodes: ReadonlySet<string>, steps: readonly string[], nowMs: number): readonly string[] {
    const before = this.#before ?? nodes
    this.#before = nodes
    return [...nodes].filter((node) => {
      const note = this.#notes.get(node)
      if (note === undefined) return before.has(node)
      return !canSettle(note, steps) && isDue(Math.max(note.dueMs ?? 0, note.seenMs + this.#againMs), nowMs)
    })
  }

  /** The sagas that seem due and consist of these steps, longest waiting first. */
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
