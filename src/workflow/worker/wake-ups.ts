import type { BackgroundTask } from '../../platform/base/index.ts'
import { nodeClock, nodeTimers } from '../../platform/host/index.ts'
import { closeTask } from '../../sql/internal.ts'
import { topicOf, topicsOf } from '../store/notifications.ts'
import type { Due } from '../store/run-store.ts'
import { QUICK_POLL_MS, RECENT_MS, workflowTask } from '../tasks.ts'
import { roomOf, type Share } from './share.ts'

export interface WakeUpsHost {
  /** Reads which queues of these definitions have due runs. */
  findDue(shares: readonly Share[], signal: AbortSignal): Promise<readonly Due[]>
  /** `queue` is undefined if only the workflow is known. */
  onDue(share: Share, queue: string | undefined): void
}

/**
 * Finds the runs that other processes have made due, before the worker's next poll would. It receives their notifications, and has
 * a quick poll for the definitions with recent work. That poll leaves out the others, of which a process may have hundreds.
 */
export class WakeUps {
  readonly #host: WakeUpsHost
  /** By topic. */
  readonly #listeners = new Map<string, (() => void)[]>()
  /** The definitions with recent work, each with the monotonic time until which the quick poll reads it. */
  readonly #active = new Map<Share, number>()
  readonly #poll: BackgroundTask

  constructor(host: WakeUpsHost) {
    this.#host = host
    this.#poll = workflowTask('quick workflow poll', { run: (signal) => this.#check(signal) })
  }

  define(share: Share): void {
    for (const queue of [undefined, ...share.sources.keys()]) {
      const topic = topicOf(queue ?? share.definition.name)
      const earlier = this.#listeners.get(topic) ?? []
      this.#listeners.set(topic, [...earlier, () => this.#onNotified(share, queue)])
    }
  }

  notified(payload: string): void {
    for (const topic of topicsOf(payload)) for (const listener of this.#listeners.get(topic) ?? []) listener()
  }

  /** Notes that an execution has begun. */
  active(share: Share): void {
    this.#pollFor(share, RECENT_MS)
  }

  stop(): Promise<void> {
    return closeTask(nodeTimers, this.#poll)
  }

  /** By this process's estimate of the time, a new run may not be due yet. A quick poll finds it then. */
  #onNotified(share: Share, queue: string | undefined): void {
    this.#pollFor(share, 3 * QUICK_POLL_MS)
    this.#host.onDue(share, queue)
  }

  #pollFor(share: Share, durationMs: number): void {
    if (this.#active.size === 0) this.#poll.schedule(QUICK_POLL_MS)
    this.#active.set(share, Math.max(this.#active.get(share) ?? 0, nodeClock.monotonicMs() + durationMs))
  }

  async #check(signal: AbortSignal): Promise<number> {
    const shares: Share[] = []
    for (const [share, untilMs] of this.#active) {
      if (nodeClock.monotonicMs() >= untilMs) this.#active.delete(share)
      else if (roomOf(share) > 0) shares.push(share)
    }

    const due = shares.length > 0 ? await this.#host.findDue(shares, signal) : []
    for (const { queue } of due) {
      const share = shares.find(({ sources }) => sources.has(queue))
      if (share) this.#host.onDue(share, queue)
    }
    return this.#active.size > 0 ? QUICK_POLL_MS : Number.POSITIVE_INFINITY
  }
}
