import { abortableWait, type BackgroundTask, boundedWait } from '../platform/base/index.ts'
import { keepAlive, nodeClock, nodeTimers } from '../platform/host/index.ts'
import { closeTask, PollDelay } from '../sql/internal.ts'
import { type Run, type RunKey, runLabel, workflowError } from './core/index.ts'
import { rowsWithKeys } from './store/listing.ts'
import { notFound, type RunStore } from './store/run-store.ts'
import { chunksOf, keyOf, runOf } from './store/table.ts'
import { QUICK_POLL_MS, RECENT_MS, workflowTask } from './tasks.ts'
import { decode, errorOf } from './values.ts'

/** One `next` of a watch. */
export interface Watch {
  /** The run as the watch has last seen it. The poll reads its record again only after a write. */
  readonly known: Run | undefined
  /** Takes each reading of the run. True ends the wait. */
  accepts(run: Run): boolean
  /** Gets the function that ends the wait early. */
  onWait(end: () => void): void
}

interface Waiter {
  /** False if only the end of the run concerns it. */
  readonly isWatch: boolean
  offer(run: Run): void
  reject(error: unknown): void
}

interface Awaited extends RunKey {
  readonly waiters: Set<Waiter>
  /** The last reading of a watched run. */
  known: Run | undefined
}

/** Most runs that one statement looks up. */
const KEYS_MAX = 1_000

/**
 * The pending `result` calls and watches of this process. They share one poll, which reads the records of only those runs that have
 * ended, or are watched and have changed.
 */
export class Results {
  readonly #store: RunStore
  readonly #pollMs: number
  readonly #executing: () => readonly RunKey[]
  readonly #awaited = new Map<string, Awaited>()
  readonly #delay: PollDelay
  readonly #poll: BackgroundTask
  /** The monotonic time until which the poll is quick. */
  #quickUntilMs = 0
  #areWatchesClosed = false
  #isClosed = false

  constructor(store: RunStore, pollMs: number, executing: () => readonly RunKey[]) {
    this.#store = store
    this.#pollMs = pollMs
    this.#executing = executing
    this.#delay = new PollDelay(pollMs)
    this.#poll = workflowTask('poll for workflow results', { run: (signal) => this.#check(signal) })
  }

  async wait(key: RunKey, timeoutMs: number, signal: AbortSignal | undefined): Promise<unknown> {
    if (this.#isClosed) throw closed(key)
    const timedOut = (): Error => {
      const text = `${runLabel(key)} has not finished within ${timeoutMs} ms, and continues`
      return workflowError('WORKFLOW_TIMEOUT', text, { cause: this.#poll.problem })
    }

    const ended = await boundedWait<Run>(nodeTimers, { timeoutMs, signal, timedOut }, (resolve, reject) => {
      const offer = (run: Run): void => {
        if (run.record.endedMs !== undefined) resolve(run)
      }
      return this.#add(key, { isWatch: false, offer, reject }, undefined)
    })
    return resultOf(ended)
  }

  async waitForChange(key: RunKey, watch: Watch, signal: AbortSignal | undefined): Promise<void> {
    if (this.#areWatchesClosed) throw closed(key)
    await abortableWait<void>(signal, (resolve, reject) => {
      const offer = (run: Run): void => {
        if (watch.accepts(run)) resolve()
      }
      watch.onWait(resolve)
      return this.#add(key, { isWatch: true, offer, reject }, watch.known)
    })
  }

  /** Settles the calls that wait for a run that this process has finished. */
  finished(run: Run): void {
    const awaited = this.#awaited.get(keyOf(run))
    if (awaited) deliver(awaited, [...awaited.waiters], () => run)
  }

  /** Polls soon if a run is awaited that this process has just written. */
  changed(key: RunKey): void {
    if (this.#awaited.size === 0 || this.#awaited.get(keyOf(key))?.known === undefined) return
    this.#noteWork()
    this.#poll.schedule(this.#delayMs)
  }

  /** A watch may last for days, and so would keep an HTTP server from closing. */
  closeWatches(): void {
    this.#areWatchesClosed = true
    for (const awaited of this.#awaited.values())
      for (const waiter of awaited.waiters) if (waiter.isWatch) waiter.reject(closed(awaited))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await closeTask(nodeTimers, this.#poll)
    for (const awaited of this.#awaited.values())
      for (const waiter of awaited.waiters) waiter.reject(closed(awaited))
  }

  /** Returns the function that removes the waiter. */
  #add(key: RunKey, waiter: Waiter, known: Run | undefined): () => void {
    const awaited = this.#awaited.get(keyOf(key)) ?? { ...key, waiters: new Set(), known }
    this.#awaited.set(keyOf(key), awaited)
    awaited.waiters.add(waiter)
    if (known === undefined) this.#delay.stored()
    this.#noteWork()
    this.#poll.schedule(this.#delayMs)

    const allowExit = keepAlive()
    return () => {
      allowExit()
      this.#noteWork()
      awaited.waiters.delete(waiter)
      if (awaited.waiters.size === 0) this.#awaited.delete(keyOf(key))
    }
  }

  /** A poll that needs several statements is repeated less often, so a quick one sends no more of them than for one run. */
  get #delayMs(): number {
    const isQuick = nodeClock.monotonicMs() < this.#quickUntilMs
    const delayMs = isQuick ? Math.min(this.#delay.ms, QUICK_POLL_MS) : this.#delay.ms
    const statements = Math.ceil(this.#awaited.size / KEYS_MAX)
    return statements > 1 ? Math.min(this.#pollMs, Math.max(delayMs, statements * QUICK_POLL_MS)) : delayMs
  }

  /** A wait has begun or ended. */
  #noteWork(): void {
    this.#quickUntilMs = nodeClock.monotonicMs() + RECENT_MS
  }

  async #check(signal: AbortSignal): Promise<number> {
    this.#delay.polled()

    // This process delivers the end of a run that it executes.
    const executing = new Set(this.#executing().map(keyOf))
    const polled = [...this.#awaited.values()].filter(
      (each) => !executing.has(keyOf(each)) || [...each.waiters].some(({ isWatch }) => isWatch),
    )

    while (polled.length > 0) await this.#checkBatch(polled.splice(0, KEYS_MAX), signal)
    return this.#awaited.size > 0 ? this.#delayMs : Number.POSITIVE_INFINITY
  }

  async #checkBatch(batch: readonly Awaited[], signal: AbortSignal): Promise<void> {
    // A call that is made during the read may follow a restart, and must not get the earlier failure.
    const earlier = batch.map((awaited) => ({ awaited, waiters: [...awaited.waiters] }))
    const rows = new Map((await this.#store.findFinished(batch, signal)).map((row) => [keyOf(row), row]))

    const changed: ((typeof earlier)[number] & { readonly bytes: number })[] = []
    const absent: typeof earlier = []
    for (const { awaited, waiters } of earlier) {
      const row = rows.get(keyOf(awaited))
      const { known } = awaited
      if (row === undefined) absent.push({ awaited, waiters })
      else if (row.record !== null) deliver(awaited, waiters, () => runOf(row))
      else if (known?.stamp === row.stamp) deliver(awaited, waiters, () => known)
      else if (waiters.some(({ isWatch }) => isWatch))
        changed.push({ awaited, waiters, bytes: Number(row.bytes) })
    }

    for (const chunk of chunksOf(changed, KEYS_MAX, ({ bytes }) => bytes)) {
      const keys = chunk.map(({ awaited }) => awaited)
      const found = new Map(
        (await rowsWithKeys(this.#store.database, keys, signal)).map((row) => [keyOf(row), row]),
      )
      for (const { awaited, waiters } of chunk) {
        const row = found.get(keyOf(awaited))
        if (row)
          deliver(
            awaited,
            waiters.filter(({ isWatch }) => isWatch),
            () => runOf(row),
          )
      }
    }

    // Only the primary proves an absence, and only to the calls that were made before the read.
    for (const { awaited, waiters } of absent)
      if ((await this.#store.read(awaited, signal)) === undefined)
        for (const waiter of waiters) waiter.reject(notFound(awaited))
  }
}

/** Offers a run to those of the waiters that still wait. A damaged run fails only its own. */
function deliver(awaited: Awaited, waiters: readonly Waiter[], read: () => Run): void {
  let run: Run | undefined
  for (const waiter of waiters) {
    if (!awaited.waiters.has(waiter)) continue
    try {
      run ??= read()
      if (waiter.isWatch) awaited.known = run
      waiter.offer(run)
    } catch (error) {
      waiter.reject(error)
    }
  }
}

function resultOf(run: Run): unknown {
  const { outcome } = run.record
  if (outcome?.type === 'completed') return decode(outcome.value)
  if (outcome?.type === 'failed') throw errorOf(outcome.error)
  if (outcome?.type === 'cancelled')
    throw workflowError(
      'WORKFLOW_CANCELLED',
      `${runLabel(run)} was cancelled${outcome.isExpired ? ' at its deadline' : ''}`,
    )
  throw workflowError(
    'WORKFLOW_SKIPPED',
    `${runLabel(run)} was skipped, because an earlier tick was unfinished`,
  )
}

function closed(key: RunKey): Error {
  return workflowError('WORKFLOW_CLOSED', `this process was closed, and does not wait for ${runLabel(key)}`)
}
