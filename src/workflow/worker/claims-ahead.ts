import { runDetached } from '../../platform/async-context/index.ts'
import { assert, type Timer } from '../../platform/base/index.ts'
import { nodeClock, nodeTimers } from '../../platform/host/index.ts'
import { firstDueMsOf, type Run } from '../core/index.ts'
import type { Share } from './share.ts'

/** An execution is short if it leaves its slot within this time, in ms. */
export const SHORT_MS = 50
/** Most runs that a claim takes ahead. */
const AHEAD_MAX = 256
/** Time after which the runs that still have no slot are returned, in ms. */
const WAIT_MS_MAX = 200

/** The runs of one claim, the last one first. */
interface Waiting {
  readonly share: Share
  readonly runs: Run[]
  /** No run of the claim was due earlier. */
  readonly firstDueMs: number
  readonly timer: Timer
}

/** The short executions of a definition in the present period of `SHORT_MS`, and in the one before. */
interface Pace {
  period: number
  present: number
  previous: number
}

/**
 * The runs that a worker has claimed beyond its free slots, so that short ones do not wait for a round trip.
 *
 * A claim takes as many as the definition has just ended within `SHORT_MS`, which is about that much work. The worker holds the runs
 * of at most two claims, so a more urgent run waits for no more than those.
 */
export class ClaimsAhead {
  size = 0
  readonly #giveBack: (share: Share, run: Run, dueMs: number) => void
  readonly #waiting = new Set<Waiting>()
  readonly #paces = new Map<Share, Pace>()

  constructor(giveBack: (share: Share, run: Run, dueMs: number) => void) {
    this.#giveBack = giveBack
  }

  /** Number of claims that have waiting runs. */
  get claims(): number {
    return this.#waiting.size
  }

  /** Counts an execution that has left its slot within `SHORT_MS`. */
  countShort(share: Share): void {
    this.#paceOf(share).present++
  }

  allowanceOf(share: Share): number {
    const { present, previous } = this.#paceOf(share)
    return Math.min(AHEAD_MAX, Math.max(present, previous))
  }

  /** Takes at least one run. */
  add(share: Share, runs: readonly Run[], firstDueMs: number): void {
    const timer = runDetached(() => nodeTimers.after(WAIT_MS_MAX, () => this.#return(waiting)))
    const waiting = { share, runs: runs.toReversed(), firstDueMs, timer }
    this.#waiting.add(waiting)
    this.size += runs.length
  }

  /** Removes the most urgent run of the definition that has the fewest slots. There is at least one. */
  take(): readonly [Share, Run] {
    let next: Waiting | undefined
    for (const each of this.#waiting) if (!next || precedes(each, next)) next = each
    const run = next?.runs.pop()
    assert(next !== undefined && run !== undefined, 'a run is waiting')

    this.size--
    if (next.runs.length === 0) this.#return(next)
    return [next.share, run]
  }

  /** Takes over a signal or a cancellation that this process has stored, so that a cancelled run does not begin. */
  replace(changed: Run): void {
    for (const { runs } of this.#waiting) {
      const index = runs.findIndex(
        ({ id, name, owner }) => id === changed.id && name === changed.name && owner === changed.owner,
      )
      if (index >= 0) runs[index] = changed
    }
  }

  giveBackAll(): void {
    for (const waiting of this.#waiting) this.#return(waiting)
  }

  /** The runs get about the due times that they had, and so stay ahead of their backlog. */
  #return(waiting: Waiting): void {
    const { share, runs, firstDueMs, timer } = waiting
    timer.cancel()
    this.#waiting.delete(waiting)
    this.size -= runs.length
    for (const run of runs) this.#giveBack(share, run, Math.max(firstDueMsOf(run.record), firstDueMs))
  }

  #paceOf(share: Share): Pace {
    const period = Math.floor(nodeClock.monotonicMs() / SHORT_MS)
    const known = this.#paces.get(share)
    if (known?.period === period) return known

    const pace = { period, present: 0, previous: known?.period === period - 1 ? known.present : 0 }
    this.#paces.set(share, pace)
    return pace
  }
}

function precedes(a: Waiting, b: Waiting): boolean {
  if (a.share !== b.share) return a.share.executing < b.share.executing
  return (a.runs[0]?.record.priority ?? 0) > (b.runs[0]?.record.priority ?? 0)
}
