import type { BackgroundTask } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'
import { closeTask, PollDelay } from '../sql/internal.ts'
import type { Run } from './core/index.ts'
import { withDeadline } from './store/database.ts'
import { notify, TOPICS_MAX } from './store/notifications.ts'
import type { RunStore } from './store/run-store.ts'
import { unfinishedQueueOf } from './store/table.ts'
import { workflowTask } from './tasks.ts'

/** Least time between two notifications of a process, in ms. */
const GAP_MS = 20
/** Time limit of the notification that `close` sends, in ms. */
const LAST_MS = 500

/**
 * Tells the workers of other processes on PostgreSQL that runs are due. A notification is a statement of its own after the commit,
 * because NOTIFY makes the commits of a whole server take turns. A lost one costs only a poll, so none is repeated.
 */
export class Notifier {
  readonly #store: RunStore
  /** The queues and workflows of the next notification. */
  readonly #due = new Set<string>()
  readonly #sending: BackgroundTask
  /** The queues in which open transactions of the application have started runs. */
  readonly #uncommitted = new Set<string>()
  readonly #delay: PollDelay
  readonly #watching: BackgroundTask

  constructor(store: RunStore, pollMs: number) {
    this.#store = store
    this.#delay = new PollDelay(pollMs)
    this.#sending = workflowTask('workflow notification', {
      run: (signal) => this.#send(signal),
      gapMs: GAP_MS,
    })
    this.#watching = workflowTask('poll for committed runs', { run: (signal) => this.#findCommits(signal) })
  }

  runDue(run: Run): void {
    this.#add(unfinishedQueueOf(run))
  }

  /** For runs whose queue this process does not know. */
  workflowDue(name: string): void {
    this.#add(name)
  }

  /** Like the relay of an outbox, it polls for the commit at growing intervals, because most ORMs do not report one. */
  expectCommit(run: Run): void {
    this.#uncommitted.add(unfinishedQueueOf(run))
    if (this.#delay.stored()) this.#watching.schedule(this.#delay.ms)
  }

  /** Sends the last notification, such as that for the runs which a closing worker has released. */
  async close(): Promise<void> {
    const sendLast = async (): Promise<void> => {
      await closeTask(nodeTimers, this.#sending)
      if (this.#sending.problem !== undefined) return
      await withDeadline('close', (signal) => this.#send(signal), LAST_MS).catch(() => {})
    }
    await Promise.all([sendLast(), closeTask(nodeTimers, this.#watching)])
  }

  #add(queueOrWorkflow: string): void {
    if (this.#due.size < TOPICS_MAX) this.#due.add(queueOrWorkflow)
    if (this.#sending.problem === undefined) this.#sending.wake()
  }

  async #send(signal: AbortSignal): Promise<void> {
    const due = [...this.#due]
    this.#due.clear()
    if (due.length > 0) await notify(this.#store.database, due, signal)
  }

  async #findCommits(signal: AbortSignal): Promise<number> {
    const queues = [...this.#uncommitted]
    this.#delay.polled()
    if (this.#delay.isIdle) this.#uncommitted.clear()
    if (queues.length === 0) return Number.POSITIVE_INFINITY

    const claimable = { dueByMs: this.#store.clock.nowMs(), expiredByMs: undefined, except: [] }
    for (const { queue } of (await this.#store.findWork(queues, claimable, signal)).due) this.#add(queue)
    return this.#delay.ms
  }
}
