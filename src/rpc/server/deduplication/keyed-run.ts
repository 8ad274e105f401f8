import type { Clock, FenbuError } from '../../../base/index.ts'
import type { AmbientCall } from '../../call-context.ts'
import type { ProvidedMethod } from '../../core/index.ts'
import type { DeadlineTimer } from '../../deadline-timer.ts'
import { type CallOwner, ServerCall } from '../call/server-call.ts'

/**
 * The single run of a method for one idempotency key. No caller can cancel it, because a caller that disconnects will
 * retry for the result. It is aborted only at the latest deadline of its callers.
 */
export class KeyedRun<End> {
  readonly digest: string
  readonly call: ServerCall
  readonly end: Promise<End>
  readonly #clock: Clock
  readonly #deadlines: DeadlineTimer<ServerCall>

  constructor(
    clock: Clock,
    digest: string,
    caller: AmbientCall,
    method: ProvidedMethod,
    args: readonly unknown[],
    deadlines: DeadlineTimer<ServerCall>,
    owner: CallOwner,
    run: (call: ServerCall) => Promise<End>,
  ) {
    const { idempotent, attempt, metadata, deadline, peer, principal } = caller
    const nowMs = clock.monotonicMs()
    this.#clock = clock
    this.digest = digest
    this.call = new ServerCall(
      clock,
      method,
      args,
      idempotent,
      attempt,
      metadata,
      nowMs,
      deadline - nowMs,
      peer,
      principal,
      owner,
    )
    this.#deadlines = deadlines
    deadlines.add(this.call, deadline)
    this.end = run(this.call).finally(() => {
      this.call.ended = true
      deadlines.remove(this.call)
    })
  }

  /** Passes the run to the caller that reads its stream, so that the handler's signal aborts when that caller leaves. */
  handOver(caller: AmbientCall): void {
    this.call.opened(this.#clock.monotonicMs())
    caller.attach({ abort: (reason) => this.call.abort(reason as FenbuError) })
  }

  /** Adds a waiting caller and extends the deadline to that caller's. */
  join(caller: AmbientCall): Promise<End> {
    if (caller.deadline > this.call.deadline && !this.call.aborted && !this.call.ended) {
      this.#deadlines.remove(this.call)
      this.call.deadline = caller.deadline
      this.#deadlines.add(this.call, caller.deadline)
    }
    return this.end
  }
}
