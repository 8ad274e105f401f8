import { Subscription } from 'rxjs'
import { rpcError } from '../../rpc/internal.ts'

/** The outcome of a run. It is `abandoned` if the outer interceptor has unsubscribed before its end, as `timeout` does. */
export type Outcome =
  | { readonly type: 'succeeded' }
  | { readonly type: 'failed' | 'abandoned'; readonly error: unknown }

/** One run of a level of the pipeline, which is an interceptor or the method. An interceptor starts any number of inner runs. */
export class LevelRun {
  /** Closes when no level waits for this run any more, which also closes the interest in its inner runs. */
  readonly interest: Subscription = new Subscription()
  readonly inner: LevelRun[] = []
  /** Resolves with the outcome. The work of an abandoned run continues after that. */
  readonly settled: Promise<Outcome>
  /** Resolves when the method has returned, or the interceptor's Observable has ended. */
  work: Promise<void> | undefined
  isMethod = false
  /** Number of inner runs that were requested too late, and did not start. */
  refusals = 0
  #outcome: Outcome | undefined
  #resolve: (outcome: Outcome) => void = () => {}

  constructor(outer: LevelRun | undefined) {
    this.settled = new Promise((resolve) => {
      this.#resolve = resolve
    })
    outer?.inner.push(this)
    outer?.interest.add(this.interest)
  }

  /** Only the first outcome counts. */
  settle(outcome: Outcome): void {
    this.#outcome ??= outcome
    this.#resolve(this.#outcome)
  }

  get isSettled(): boolean {
    return this.#outcome !== undefined
  }

  /** Throws the error of the last inner run, which the interceptor may have hidden. The loser of a race does not count. */
  checkInner(): void {
    const last = this.inner.findLast((run) => run.#outcome?.type !== 'abandoned') ?? this.inner.at(-1)
    const outcome = last === undefined ? undefined : last.#outcome
    if (outcome !== undefined && outcome.type !== 'succeeded') throw outcome.error
  }

  /** Resolves when all work inside this run has ended, including the clean-up of interceptors that were abandoned. */
  async innerEnded(): Promise<void> {
    for (const run of this.inner) {
      await run.work
      await run.innerEnded()
    }
  }

  /**
   * Resolves when each run of the method inside this run has ended, and each interceptor that has got a result and may be
   * committing it. It does not wait for other interceptors, because one that retries without a count would stop a consumer.
   */
  async innerEffectsEnded(): Promise<void> {
    for (const run of this.inner) {
      await run.innerEffectsEnded()
      if (run.isMethod || run.inner.some((each) => each.#outcome?.type === 'succeeded')) await run.work
    }
  }
}

export function abandoned(): Error {
  return rpcError('RPC_CANCELLED', 'an interceptor or the caller stopped waiting for the method')
}
