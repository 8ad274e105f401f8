import { abortable } from '../../platform/base/index.ts'
import {
  type Defect,
  firstDueMsOf,
  nextLimitOf,
  type Run,
  readmitted,
  TakeoverGrace,
  type WorkerWorld,
} from '../core/index.ts'
import { changeAll } from '../store/bulk-changes.ts'
import { takePermits } from '../store/rates.ts'
import type { Claimable, ClaimSource, RunStore } from '../store/run-store.ts'
import { type RunRow, rankOf, runOf } from '../store/table.ts'
import { warnOfFailure } from '../warnings.ts'
import type { AttemptTools } from './attempts.ts'
import { keyOfRun } from './keys.ts'
import type { Preparation } from './preparation.ts'
import type { Definition } from './running-function.ts'
import { roomOf, type Share } from './share.ts'
import type { Slots } from './slots.ts'

export interface ClaimParts {
  readonly world: WorkerWorld
  readonly tools: AttemptTools
  readonly slots: Slots
  readonly preparation: Preparation
}

/** Claims runs from one queue at a time, within the limits of their definition, and passes them to the slots. */
export class Claims {
  /** Delays takeovers after a gap in the polls. */
  grace: TakeoverGrace | undefined
  readonly #store: RunStore
  readonly #world: WorkerWorld
  readonly #tools: AttemptTools
  readonly #slots: Slots
  readonly #preparation: Preparation
  readonly #pollWithin: (delayMs: number) => void

  constructor({ world, tools, slots, preparation }: ClaimParts, pollWithin: (delayMs: number) => void) {
    this.#store = tools.store
    this.#world = world
    this.#tools = tools
    this.#slots = slots
    this.#preparation = preparation
    this.#pollWithin = pollWithin
    this.grace = new TakeoverGrace(world.leaseMs, world.nowMs())
  }

  claimable(dueByMs: number): Claimable {
    // After a blocked event loop or a busy pool, this process must not take over what it is still executing.
    const expiring = this.#slots.drivers.filter(({ leaseEndMs }) => leaseEndMs <= dueByMs)
    const expiredByMs = this.grace?.expiredByMs(this.#world.nowMs())
    return { dueByMs, expiredByMs, except: expiring.map(({ claimed }) => claimed) }
  }

  /** Resolves with the number of runs that it has claimed. */
  async claim(share: Share, source: ClaimSource, slots: number, signal: AbortSignal): Promise<number> {
    const limit = Math.min(slots, this.#slots.free, roomOf(share))
    if (limit <= 0) return 0

    const isWaiting = source.takes === 'waiting'
    if (isWaiting && !this.#preparation.mayClaimWaiting(source)) return 0

    return this.#slots.reserve(share, limit, async () => {
      const permitted = isWaiting ? await this.#takePermits(share, limit, signal) : limit
      if (permitted === 0) return 0

      const ahead =
        source.takes === 'due' && this.#slots.worksAhead(share) ? this.#slots.ahead.allowanceOf(share) : 0
      const runs = await this.send(source, permitted, ahead, signal)
      const count = runs.length

      // A run that was taken over must not wait.
      if (count > limit) runs.sort((a, b) => Number(b.takeovers > 0) - Number(a.takeovers > 0))
      this.#slots.keepWaiting(share, runs.splice(limit))

      const unadmitted: Run[] = []
      for (const run of runs) {
        const isMisplaced = isWaiting && this.#preparation.noteMisplaced(run)
        const admission = isMisplaced ? 'needed' : admissionOf(run, share.definition, isWaiting)
        if (admission === 'needed') unadmitted.push(run)
        else this.#slots.execute(share, run, admission)
      }
      await this.#readmit(unadmitted, share.definition, signal)
      return count
    })
  }

  async send(source: ClaimSource, limit: number, ahead: number, signal: AbortSignal): Promise<Run[]> {
    const { leaseMs } = this.#world
    const claim = { source, claimable: this.claimable(this.#world.nowMs()), limit, ahead, leaseMs }
    const batched = await abortable(this.#tools.writer.claim(claim), signal)
    return inOrderOfStart(batched ?? (await this.#store.claim(claim, signal)))
  }

  /** Returns claimed runs that must pass a limit first: restarted ones, those of a crashed plain job, or any after a deploy. */
  async #readmit(runs: readonly Run[], definition: Definition, signal: AbortSignal): Promise<void> {
    const change = (run: Run, nowMs: number): Run | undefined => {
      if (run.owner !== runs[0]?.owner) return undefined
      const record = this.#preparation.noteMisplaced(run) ? { ...run.record, place: undefined } : run.record
      const limit = nextLimitOf(record, definition)
      if (limit === undefined) return { ...run, owner: undefined, dueMs: nowMs }
      return readmitted(run, limit === 'perKey' ? { ...record, problem: undefined } : record, nowMs)
    }
    await changeAll(this.#store.database, runs, change, signal)
  }

  async #takePermits(share: Share, wanted: number, signal: AbortSignal): Promise<number> {
    const { name, perSecond } = share.definition
    if (perSecond === undefined) return wanted

    const { waitingSinceMs = this.#world.nowMs() } = share
    const { count, nextMs } = await takePermits(
      this.#store.database,
      name,
      perSecond,
      wanted,
      waitingSinceMs,
      signal,
    )
    share.permittedMs = nextMs
    if (count === 0) this.#pollWithin(Math.max(0, nextMs - this.#world.nowMs()))
    return count
  }
}

/** Undefined if a claimed run may be executed. With a defect, its execution only makes it stuck. */
function admissionOf(run: Run, definition: Definition, hasPermit: boolean): 'needed' | Defect | undefined {
  const limit = nextLimitOf(run.record, definition)
  if (limit !== 'perKey' || definition.perKey === undefined) return limit && !hasPermit ? 'needed' : undefined
  const key = keyOfRun(run, definition.perKey)
  return typeof key === 'string' ? 'needed' : key
}

/** A claim returns its rows in any order. */
function inOrderOfStart(rows: readonly RunRow[]): Run[] {
  const runs: Run[] = []
  for (const row of rows) {
    try {
      runs.push(runOf(row))
    } catch (error) {
      warnOfFailure(row, error)
    }
  }
  const positionOf = ({ record }: Run): number => record.place?.seq ?? firstDueMsOf(record) * 1_000
  return runs.sort((a, b) => rankOf(a) - rankOf(b) || positionOf(a) - positionOf(b) || (a.id < b.id ? -1 : 1))
}
