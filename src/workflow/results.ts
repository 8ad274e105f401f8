import { type BackgroundTask, boundedWait } from '../platform/base/index.ts'
import { keepAlive, nodeClock, nodeTimers } from '../platform/engines/index.ts'
import { closeTask, PollDelay } from '../platform/sql/internal.ts'
import { type Run, type RunKey, runLabel, workflowError } from './core/index.ts'
import { notFound, type RunStore } from './store/run-store.ts'
import { keyOf, runOf } from './store/table.ts'
import { QUICK_POLL_MS, RECENT_MS, workflowTask } from './tasks.ts'
import { decode, errorOf } from './values.ts'

/** Gets a function that returns the result or throws, so that each caller has its own copy. */
type Listener = (result: () => unknown) => void

/** Most runs that one statement looks up. */
const KEYS_MAX = 1_000

/** The pending `result` calls of this process. They share one poll, which leaves out the runs that this process is executing. */
export class Results {
  readonly #store: RunStore
  readonly #executing: () => readonly RunKey[]
  readonly #waiting = new Map<string, RunKey & { readonly listeners: Set<Listener> }>()
  readonly #delay: PollDelay
  readonly #poll: BackgroundTask
  /** The monotonic time until which the poll is quick. */
  #quickUntilMs = 0
  #isClosed = false

  constructor(store: RunStore, pollMs: number, executing: () => readonly RunKey[]) {
    this.#store = store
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

    const result = await boundedWait<() => unknown>(
      nodeTimers,
      { timeoutMs, signal, timedOut },
      (listener) => {
        const waiting = this.#waiting.get(keyOf(key)) ?? { ...key, listeners: new Set() }
        this.#waiting.set(keyOf(key), waiting)
        waiting.listeners.add(listener)
        this.#delay.stored()
        this.#noteWork()
        this.#poll.schedule(this.#delayMs)

        const allowExit = keepAlive()
        return () => {
          allowExit()
          this.#noteWork()
          waiting.listeners.delete(listener)
          if (waiting.listeners.size === 0) this.#waiting.delete(keyOf(key))
        }
      },
    )
    return result()
  }

  /** Settles the calls that wait for a run that this process has finished. */
  finished(run: Run): void {
    for (const listener of this.#listenersOf(run)) listener(() => resultOf(run))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await closeTask(nodeTimers, this.#poll)
    for (const key of this.#waiting.values()) reject(this.#listenersOf(key), closed(key))
  }

  get #delayMs(): number {
    const isQuick = nodeClock.monotonicMs() < this.#quickUntilMs
    return isQuick ? Math.min(this.#delay.ms, QUICK_POLL_MS) : this.#delay.ms
  }

  /** A call has begun or ended. */
  #noteWork(): void {
    this.#quickUntilMs = nodeClock.monotonicMs() + RECENT_MS
  }

  async #check(signal: AbortSignal): Promise<number> {
    this.#delay.polled()
    const executing = new Set(this.#executing().map(keyOf))
    const keys = [...this.#waiting.values()].filter((key) => !executing.has(keyOf(key)))

    while (keys.length > 0) await this.#checkBatch(keys.splice(0, KEYS_MAX), signal)
    return this.#waiting.size > 0 ? this.#delayMs : Number.POSITIVE_INFINITY
  }

  async #checkBatch(keys: readonly RunKey[], signal: AbortSignal): Promise<void> {
    // A call that is made during the read may follow a restart, and must not get the earlier failure.
    const earlier = new Map(keys.map((key) => [keyOf(key), this.#listenersOf(key)]))
    const rows = await this.#store.findFinished(keys, signal)
    for (const row of rows)
      if (row.record !== null)
        for (const listener of earlier.get(keyOf(row)) ?? []) listener(() => resultOf(runOf(row)))

    const found = new Set(rows.map(keyOf))
    for (const key of keys.filter((each) => !found.has(keyOf(each)))) {
      // Only the primary proves an absence, and only to the calls that were made before the read.
      const listeners = this.#listenersOf(key)
      if ((await this.#store.read(key, signal)) === undefined) reject(listeners, notFound(key))
    }
  }

  #listenersOf(key: RunKey): readonly Listener[] {
    return [...(this.#waiting.get(keyOf(key))?.listeners ?? [])]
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

function reject(listeners: readonly Listener[], error: Error): void {
  for (const listener of listeners) listener(() => Promise.reject(error))
}

function closed(key: RunKey): Error {
  return workflowError('WORKFLOW_CLOSED', `this process was closed, and does not wait for ${runLabel(key)}`)
}
