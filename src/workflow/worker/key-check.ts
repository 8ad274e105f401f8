import { hasBegun, isMisplaced, type Run, readmitted } from '../core/index.ts'
import { type Position, readWaiting } from '../store/admission.ts'
import { changeAll } from '../store/bulk-changes.ts'
import type { WorkflowDatabase } from '../store/database.ts'
import { queueOf } from '../store/queues.ts'
import { ROWS_MAX, readableRunOf } from '../store/table.ts'
import { Interval } from './interval.ts'
import { keyOfRun } from './keys.ts'
import type { Definition } from './running-function.ts'

/** The pause after a page, and after the last one, in ms. */
const PAGE_MS = 1_000
const ROUND_MS = 5_000

/**
 * Applies a changed key function or a lowered limit to the waiting runs of a definition. Nothing shows such a change except the
 * keys themselves, so it computes them again: the first page before this worker admits or claims a run, and then one page each second. A
 * run with another key is admitted again. Once it has seen one, it reads the remaining pages without a pause.
 */
export class KeyCheck {
  /** True while runs must not begin, because earlier ones may still get their key. */
  isCorrecting = false
  readonly interval: Interval = new Interval()
  readonly #database: WorkflowDatabase
  readonly #perKey: NonNullable<Definition['perKey']>
  /** The queues that have further pages in this round, each with the last run that was read. */
  readonly #cursors = new Map<string, Position | undefined>()
  readonly #queues: readonly string[]
  #isRestarting = false

  constructor(database: WorkflowDatabase, definition: Definition, perKey: NonNullable<Definition['perKey']>) {
    this.#database = database
    this.#perKey = perKey
    this.#queues = [queueOf(definition, 'admitted'), queueOf(definition, 'keyed')]
  }

  /** Checks all waiting runs from the first, because one was found misplaced. */
  correctAll(): void {
    this.isCorrecting = true
    this.#isRestarting = true
  }

  /** Checks the next page of each queue. */
  async run(limit: number, signal: AbortSignal): Promise<'unchanged' | 'changed' | 'blocked'> {
    const database = this.#database
    if (this.#isRestarting) this.#cursors.clear()
    this.#isRestarting = false
    if (this.#cursors.size === 0) for (const queue of this.#queues) this.#cursors.set(queue, undefined)

    const isWrong = (run: Run): boolean => run.waitsFor !== undefined && this.isMisplaced(run, limit)
    let hasChanged = false
    for (const [queue, after] of this.#cursors) {
      const { rows, hasMore } = await readWaiting(
        database,
        database.rangeQuery(signal),
        queue,
        ROWS_MAX,
        after,
      )
      const misplaced = rows.flatMap((row) => readableRunOf(row) ?? []).filter(isWrong)
      const change = (run: Run, nowMs: number): Run | undefined =>
        isWrong(run) ? readmitted(run, { ...run.record, place: undefined }, nowMs) : undefined
      if (misplaced.length > 0) this.isCorrecting = true
      const changed = await changeAll(database, misplaced, change, signal)
      if (changed.length > 0) hasChanged = true

      // Another worker may be correcting the same page. A later run must not be admitted again before these are.
      if (changed.length < misplaced.length) return 'blocked'

      const last = rows.at(-1)
      if (hasMore && last) this.#cursors.set(queue, last)
      else this.#cursors.delete(queue)
    }

    const isOver = this.#cursors.size === 0
    if (isOver) this.isCorrecting = this.#isRestarting
    if (!this.isCorrecting) this.interval.wait(database.clock.nowMs(), isOver ? ROUND_MS : PAGE_MS)
    return hasChanged ? 'changed' : 'unchanged'
  }

  /** True if a run that has not begun waits under another key than this process computes, or has a place beyond the limit. */
  isMisplaced(run: Run, limit: number): boolean {
    const { place } = run.record
    if (place && hasBegun(run.record)) return false

    // A function such as `account ?? randomUUID()` never repeats its key, so the stored one stands.
    const stored = run.key ?? place?.key
    const key = this.#keyOf(run)
    return isMisplaced(run, key === stored || key === this.#keyOf(run) ? key : stored, limit)
  }

  #keyOf(run: Run): string | undefined {
    const key = keyOfRun(run, this.#perKey)
    return typeof key === 'string' ? key : undefined
  }
}
