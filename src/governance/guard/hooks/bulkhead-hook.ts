import type { Timer } from '../../../platform/base/index.ts'
import {
  Bulkhead,
  type CallOutcome,
  GovernanceRefusal,
  type ResolvedBulkheadOptions,
} from '../../core/index.ts'
import type { GuardWorld } from '../guard-world.ts'
import type { GuardedCall } from '../guarded-call.ts'
import type { Hook } from './hook.ts'

interface Waiter {
  readonly admit: () => void
}

/** Holds a bulkhead permit until the function has settled, even after a timeout. */
export class BulkheadHook implements Hook {
  readonly #name: string
  readonly #options: ResolvedBulkheadOptions
  readonly #world: GuardWorld
  readonly #bulkhead: Bulkhead<Waiter>

  constructor(name: string, options: ResolvedBulkheadOptions, world: GuardWorld) {
    this.#name = name
    this.#options = options
    this.#world = world
    this.#bulkhead = new Bulkhead(options)
  }

  get status(): { readonly running: number; readonly queued: number } {
    return { running: this.#bulkhead.running, queued: this.#bulkhead.queued }
  }

  onStart(call: GuardedCall): Promise<void> | undefined {
    return this.#bulkhead.enter() ? undefined : this.#wait(call)
  }

  onEnd(_call: GuardedCall, nowMs: number, _outcome: CallOutcome, timedOut: boolean): void {
    this.#bulkhead.noteEnd(nowMs, timedOut)
  }

  onSettled(): void {
    this.#bulkhead.leave(this.#world.clock.monotonicMs())?.admit()
  }

  #wait(call: GuardedCall): Promise<void> {
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined
      const done = (): void => {
        timer?.cancel()
        call.onAbort = undefined
      }
      const waiter: Waiter = {
        admit: () => {
          done()
          resolve()
        },
      }
      const giveUp = (reason: unknown): void => {
        done()
        this.#bulkhead.giveUp(waiter)
        reject(reason)
      }
      const { maxConcurrent, maxQueued, maxWaitMs } = this.#options
      const limit = { startMs: call.startMs, timeoutMs: call.run.deadlineMs - call.startMs }
      if (!this.#bulkhead.queue(waiter, limit))
        throw this.#refusal(`${maxConcurrent} calls are in flight and ${maxQueued} waiting`)
      timer = this.#world.timers.after(maxWaitMs, () =>
        giveUp(this.#refusal(`no permit became free within ${maxWaitMs} ms`)),
      )
      call.onAbort = giveUp
    })
  }

  #refusal(reason: string): GovernanceRefusal {
    return new GovernanceRefusal('GOVERNANCE_BULKHEAD_FULL', `${this.#name}: ${reason}`)
  }
}
