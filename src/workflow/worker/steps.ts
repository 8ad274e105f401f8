import { subscribed, withTimeout } from '../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import { runStep } from '../../platform/step/index.ts'
import type { Call } from '../core/index.ts'
import type { FlowCall } from '../flow.ts'

/** Runs the functions of steps in the context that `guarded` reads, and remembers the actions that outlive their timeout. */
export class Steps {
  /** By step: the attempts that have not ended. An attempt that never ends must not be kept for ever. */
  readonly #abandoned = new Map<string, Promise<unknown>>()

  /** Once `signal` has aborted, a compensation waits for this action for up to `graceMs`. */
  run(
    step: Call['step'],
    work: (call: FlowCall) => unknown,
    attempt: { readonly signal: AbortSignal; readonly timeoutMs: number },
    graceMs: number,
  ): Promise<unknown> {
    const { signal } = attempt
    const running = runStep({ ...step, attempt }, async ({ metadata }) =>
      subscribed(work({ metadata, signal })),
    )
    if (step.operation === 'action')
      signal.addEventListener('abort', () => this.#abandon(step, running, graceMs))
    return running
  }

  /** Resolves when no action of the step runs in this process. Without a barrier, it could take effect after its compensation. */
  endOfActions({ gid, number }: Call['step']): Promise<unknown> | undefined {
    return this.#abandoned.get(`${number} ${gid}`)
  }

  #abandon(step: Call['step'], running: Promise<unknown>, graceMs: number): void {
    const key = `${step.number} ${step.gid}`
    const all = Promise.allSettled([running, this.endOfActions(step)])
    const ended = withTimeout<unknown>(nodeUnrefTimers, graceMs, all, () => {}).then(() => {
      if (this.#abandoned.get(key) === ended) this.#abandoned.delete(key)
    })
    this.#abandoned.set(key, ended)
  }
}
