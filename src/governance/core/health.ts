import { backoffMs } from '../../platform/base/index.ts'

/** Time for which an instance is avoided after its first failure, in ms; it doubles with each further one. */
export const AVOID_MS_MIN = 1_000
export const AVOID_MS_MAX = 30_000

/**
 * Passive health check of one address. After a connection failure or an idle timeout the instance is avoided with
 * backoff, then probed with one call at a time until it responds. Unlike a breaker, it counts an error reply as a
 * response.
 */
export class Health {
  #failures = 0
  #avoidUntilMs = 0
  #inFlight = 0
  #hasConnectFailed = false

  get suspected(): boolean {
    return this.#failures > 0
  }

  /** True if the instance may be picked while there are alternatives. */
  eligible(nowMs: number): boolean {
    return this.#failures === 0 || (nowMs >= this.#avoidUntilMs && this.#inFlight === 0)
  }

  /** True if the instance is avoided, and has not responded since an attempt to connect failed. */
  isDown(nowMs: number): boolean {
    return this.#hasConnectFailed && !this.eligible(nowMs)
  }

  onStart(): void {
    this.#inFlight++
  }

  onEnd(): void {
    this.#inFlight--
  }

  /** Records a connection failure or idle timeout. A burst of calls that fail together counts once. */
  failed(nowMs: number): void {
    if (this.#failures > 0 && nowMs < this.#avoidUntilMs) return
    this.#avoidUntilMs = nowMs + backoffMs(AVOID_MS_MIN, AVOID_MS_MAX, this.#failures)
    this.#failures++
  }

  /** Records that an attempt to connect has failed, in addition to `failed`. */
  connectFailed(): void {
    this.#hasConnectFailed = true
  }

  /** Records any response, which resets the failure count. */
  alive(): void {
    this.#failures = 0
    this.#avoidUntilMs = 0
    this.#hasConnectFailed = false
  }
}
