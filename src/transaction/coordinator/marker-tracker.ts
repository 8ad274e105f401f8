import { BackgroundTask, type TaskWorld } from '../../platform/base/index.ts'
import { parseTransactionId, type TransactionId } from '../../protocols/atomic-commit/index.ts'
import { IN_PROBLEM_LIST, RUN_TIMEOUT_MS, withSession } from '../../sql/internal.ts'
import { type Position, type Span, settledSpans } from '../core/index.ts'
import { ownerOf } from '../resource/commit-markers.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'

/** The progress of a coordinator in one database. */
export interface Progress {
  /** The last transaction that was begun. */
  readonly last: Position
  /** Every transaction that the database may still have to commit. */
  readonly pending: readonly TransactionId[]
}

/**
 * Tracks which branches of one coordinator were committed in one database, and compacts their commit markers so that
 * the table stays small.
 */
export class MarkerTracker {
  readonly database: ResourceManager
  /**
   * Heuristic rollbacks: decided to commit, but the database has neither the branch nor a marker. Their decisions stay
   * logged.
   */
  readonly heuristic: Set<TransactionId> = new Set()
  readonly #coordinator: string
  readonly #progress: () => Progress | undefined
  readonly #intervalMs: number
  readonly #task: BackgroundTask
  #hasNewMarkers = false
  #compacted: ReadonlySet<string> = new Set()

  /** `progress` returns undefined once the coordinator is fenced. `intervalMs`: delay of a compaction after a commit. */
  constructor(
    coordinator: string,
    database: ResourceManager,
    progress: () => Progress | undefined,
    intervalMs: number,
    world: TaskWorld,
  ) {
    this.#coordinator = coordinator
    this.database = database
    this.#progress = progress
    this.#intervalMs = intervalMs
    this.#task = new BackgroundTask(world, {
      run: (signal) => this.#compact(signal),
      timeoutMs: RUN_TIMEOUT_MS,
      backoffMs: intervalMs,
      backoffMsMax: 4 * intervalMs,
      reporter: IN_PROBLEM_LIST,
    })
  }

  /** Error of the last compaction, if it failed. */
  get problem(): unknown {
    return this.#task.problem
  }

  committed(transaction: TransactionId): void {
    this.heuristic.delete(transaction)
    if (!this.#hasNewMarkers) this.#task.schedule(this.#intervalMs)
    this.#hasNewMarkers = true
  }

  /** Compacts for the last time, or waits for the compaction in flight. */
  finish(): Promise<void> {
    if (this.#hasNewMarkers || this.problem !== undefined) this.#task.wake()
    return this.#task.finish()
  }

  /** Aborts the compaction in flight, and prevents further ones. */
  stop(): Promise<void> {
    return this.#task.stop()
  }

  /** Replaces the markers of completed transactions by ranges. */
  async #compact(signal: AbortSignal): Promise<number | undefined> {
    const progress = this.#progress()
    if (progress === undefined) return undefined
    const { name: database, markers } = this.database
    const open = progress.pending.filter((transaction) => !this.heuristic.has(transaction))
    // Markers after a pending transaction are left for the next compaction.
    this.#hasNewMarkers = open.length > 0
    const spans = settledSpans(progress.last, positionsOf(open), positionsOf([...this.heuristic]))
    for (const span of spans.filter((each) => !this.#compacted.has(nameOf(each)))) {
      const marker = { owner: ownerOf(this.#coordinator, database), ...span }
      await withSession(this.database, (session) => markers!.add(session, marker), signal)
    }
    this.#compacted = new Set(spans.map(nameOf))
    return this.#hasNewMarkers ? this.#intervalMs : undefined
  }
}

function positionsOf(transactions: readonly TransactionId[]): readonly Position[] {
  return transactions.map((transaction) => parseTransactionId(transaction)!)
}

function nameOf({ low, high }: Span): string {
  return `${low}-${high}`
}
