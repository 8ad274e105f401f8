import type { Decision, Saga, SagaStep } from '../../../src/transaction/core/index.ts'

interface Entry {
  readonly sinceMs: number
  readonly steps: readonly SagaStep[]
  /** Undefined while the transaction is open. */
  readonly decision: Decision | undefined
  readonly attempt: number
  /** Time from which another process may continue it. */
  readonly dueMs: number
}

/** A model of the saga table; each method is one statement. */
export class SagaLedger {
  readonly #leaseMs: number
  readonly #entries: Map<string, Entry>

  constructor(leaseMs: number, entries: Iterable<readonly [string, Entry]> = []) {
    this.#leaseMs = leaseMs
    this.#entries = new Map(entries)
  }

  get entries(): ReadonlyMap<string, Entry> {
    return this.#entries
  }

  add(gid: string, steps: readonly SagaStep[], nowMs: number): boolean {
    const entry = this.#entries.get(gid)
    const isOpen = entry !== undefined && entry.decision === undefined
    if (steps.at(-1)!.number === 1 ? entry !== undefined : !isOpen) return false
    const sinceMs = entry?.sinceMs ?? nowMs
    this.#entries.set(gid, { sinceMs, steps, decision: undefined, attempt: 0, dueMs: 0 })
    return true
  }

  decide(gid: string, decision: Decision, nowMs: number, steps?: readonly SagaStep[]): Saga | undefined {
    const entry = this.#entries.get(gid)
    if (entry === undefined || entry.decision !== undefined) return undefined
    return this.#claim(gid, { ...entry, steps: steps ?? entry.steps }, decision, nowMs)
  }

  take(names: readonly string[], nowMs: number): readonly Saga[] {
    const taken: Saga[] = []
    for (const [gid, entry] of this.#entries) {
      const { decision, dueMs, steps } = entry
      if (decision && dueMs <= nowMs && steps.every(({ name }) => names.includes(name)))
        taken.push(this.#claim(gid, entry, decision, nowMs))
    }
    return taken
  }

  postpone(
    { gid, attempt, decision }: Pick<Saga, 'gid' | 'attempt' | 'decision'>,
    steps: readonly SagaStep[],
    dueMs: number,
  ): void {
    const entry = this.#entries.get(gid)
    if (entry?.attempt !== attempt) return
    this.#entries.set(gid, { sinceMs: entry.sinceMs, steps, decision, attempt, dueMs })
  }

  forget(gid: string): void {
    this.#entries.delete(gid)
  }

  copy(): SagaLedger {
    return new SagaLedger(this.#leaseMs, this.#entries)
  }

  #claim(gid: string, entry: Entry, decision: Decision, nowMs: number): Saga {
    const { sinceMs, steps } = entry
    const attempt = entry.attempt + 1
    this.#entries.set(gid, { sinceMs, steps, decision, attempt, dueMs: nowMs + this.#leaseMs })
    return { gid, decision, steps, attempt, ageMs: nowMs - sinceMs }
  }
}
