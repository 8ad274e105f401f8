import { setImmediate } from 'node:timers'
import { runDetached } from '../../platform/async-context/index.ts'
import { nodeClock } from '../../platform/host/index.ts'
import { type Defect, type Run, type WorkerWorld, withOnAbort } from '../core/index.ts'
import { warnOfFailure } from '../warnings.ts'
import type { AttemptTools } from './attempts.ts'
import { ClaimsAhead, SHORT_MS } from './claims-ahead.ts'
import { Driver } from './driver.ts'
import { isLimited, type Share } from './share.ts'

/** Most executions that wait for their last write without a slot. */
const ENDING_MAX = 512
/** Time for which slots pass from run to run within one iteration of the event loop, in ms. */
const ITERATION_MS_MAX = 25

export interface SlotEvents {
  onBegun(share: Share): void
  /** An execution has ended, before its slot is passed on. `released` is undefined if it has lost or abandoned the run. */
  onEnded(share: Share, claimed: Run, released: Run | undefined): void
  /** A run was released. `thrown` is the value that its function has thrown. */
  onReleased(claimed: Run, released: Run, thrown: unknown): void
  /** A slot is free, and no claimed run waits for it. */
  onFree(): void
}

/** The runs that a worker has claimed. It executes up to `concurrency` of them at once. */
export class Slots {
  /** Number of executions that have begun. */
  executions = 0
  /** True while a claim without slots is in flight. Call `fill` after it. */
  isClaimingAhead = false
  readonly ahead: ClaimsAhead = new ClaimsAhead((share, run, dueMs) => this.#giveBack(share, run, dueMs))
  readonly #concurrency: number
  readonly #world: WorkerWorld
  readonly #tools: AttemptTools
  readonly #events: SlotEvents
  readonly #drivers = new Set<Driver>()
  /** The drivers that have a slot. The others only write the end or the return of their runs. */
  readonly #running = new Set<Driver>()
  readonly #idleListeners: (() => void)[] = []
  /** Slots of the claims and inserts in flight. */
  #reserved = 0
  /** The monotonic time at which the first run has left its slot early in this iteration of the event loop. */
  #iterationStartMs: number | undefined
  #isClosed = false

  constructor(concurrency: number, world: WorkerWorld, tools: AttemptTools, events: SlotEvents) {
    this.#concurrency = concurrency
    this.#world = world
    this.#tools = tools
    this.#events = events
  }

  get drivers(): readonly Driver[] {
    return [...this.#drivers]
  }

  /** Number of slots in use. */
  get running(): number {
    return this.#running.size
  }

  get free(): number {
    return Math.max(0, this.#concurrency - this.#running.size - this.#reserved)
  }

  get isIdle(): boolean {
    return this.#drivers.size + this.#reserved + this.ahead.size === 0 && !this.isClaimingAhead
  }

  /** Resolves when no run is being claimed or executed. */
  async idle(): Promise<void> {
    if (!this.isIdle) await new Promise<void>((resolve) => this.#idleListeners.push(resolve))
  }

  async reserve<Result>(share: Share, slots: number, work: () => Promise<Result>): Promise<Result> {
    this.#reserved += slots
    share.reserved += slots
    try {
      return await work()
    } finally {
      this.#reserved -= slots
      share.reserved -= slots
      this.fill()
    }
  }

  /** A limit counts a run from its claim to its last commit, and SQLite has no round trips to save. */
  worksAhead(share: Share): boolean {
    return !isLimited(share) && this.#tools.store.database.dialect !== 'sqlite'
  }

  execute(share: Share, found: Run, defect?: Defect): void {
    if (this.#isClosed) return
    const claimed = withOnAbort(found, share.definition.onAbort !== undefined)

    const driver = new Driver(claimed, share.definition, this.#world, this.#tools, defect)
    const startedMs = nodeClock.monotonicMs()
    this.#running.add(driver)
    share.executing++
    this.executions++
    this.#events.onBegun(share)

    const isShort = (): boolean => nodeClock.monotonicMs() - startedMs < SHORT_MS
    const leaveSlot = (): void => {
      if (!this.#running.delete(driver)) return
      share.executing--
      if (isShort()) this.ahead.countShort(share)
    }
    const onEnding = (): void => {
      if (!this.worksAhead(share) || !isShort() || !this.#mayLeaveEarly()) return
      leaveSlot()
      this.fill()
    }

    const run = (): Promise<Run | undefined> => driver.run(onEnding)
    this.#drive(
      driver,
      () => this.#tools.spans?.execution(claimed, run) ?? run(),
      (released) => {
        leaveSlot()
        this.#events.onEnded(share, claimed, released)
      },
    )
  }

  keepWaiting(share: Share, runs: readonly Run[]): void {
    if (runs.length > 0) this.ahead.add(share, runs, Math.min(share.firstDueMs ?? 0, this.#world.nowMs()))
    if (this.#world.isStopping) this.ahead.giveBackAll()
  }

  /** Gives the free slots to the runs that wait for one. */
  fill(): void {
    while (this.free > 0 && this.ahead.size > 0) this.execute(...this.ahead.take())

    if (this.free > 0) this.#events.onFree()
    if (this.isIdle) for (const listener of this.#idleListeners.splice(0)) listener()
  }

  /** Abandons the executions, and begins no further one. */
  close(): void {
    this.#isClosed = true
    for (const driver of this.#drivers) driver.abandon()
  }

  /** Jobs without I/O follow each other in microtasks. Once they keep their slots until their commits, timers and sockets get a turn. */
  #mayLeaveEarly(): boolean {
    if (this.#drivers.size - this.#running.size >= ENDING_MAX) return false

    const nowMs = nodeClock.monotonicMs()
    if (this.#iterationStartMs === undefined) {
      this.#iterationStartMs = nowMs
      setImmediate(() => {
        this.#iterationStartMs = undefined
      })
    }
    return nowMs - this.#iterationStartMs < ITERATION_MS_MAX
  }

  #giveBack(share: Share, run: Run, dueMs: number): void {
    if (this.#isClosed) return
    const driver = new Driver(run, share.definition, this.#world, this.#tools)
    this.#drive(driver, () => driver.giveBack(dueMs))
  }

  #drive(driver: Driver, work: () => Promise<Run | undefined>, onEnd?: (released?: Run) => void): void {
    const { claimed } = driver
    this.#drivers.add(driver)
    runDetached(async () => {
      const released = await work().catch((error: unknown) => warnOfFailure(claimed, error))

      this.#drivers.delete(driver)
      onEnd?.(released)
      this.fill()
      if (released) this.#events.onReleased(claimed, released, driver.thrown)
    })
  }
}
