import type { Admission, Limiter } from './limiter.ts'

/**
 * One limiter per key, for at most `keysMax` keys. At that bound, the least recently used key is evicted if its limiter
 * is back in its initial state; otherwise new keys share one limiter. So no key exceeds its limit, however many keys a
 * client invents.
 */
export class KeyedLimiter {
  readonly #make: () => Limiter
  readonly #keysMax: number
  /** Least recently used first. */
  readonly #limiters = new Map<string, Limiter>()
  readonly #shared: Limiter

  constructor(make: () => Limiter, keysMax: number) {
    this.#make = make
    this.#keysMax = keysMax
    this.#shared = make()
  }

  get keys(): number {
    return this.#limiters.size
  }

  take(nowMs: number, key: string, permits = 1, leftMs?: number): Admission {
    const limiter = this.#limiters.get(key) ?? this.#newcomer(nowMs)
    if (limiter !== this.#shared) {
      this.#limiters.delete(key)
      this.#limiters.set(key, limiter)
    }
    return limiter.take(nowMs, permits, leftMs)
  }

  /** The limiter that has just decided on this key. */
  limiterOf(key: string): Limiter {
    return this.#limiters.get(key) ?? this.#shared
  }

  #newcomer(nowMs: number): Limiter {
    if (this.#limiters.size < this.#keysMax) return this.#make()
    for (const [key, limiter] of this.#limiters) {
      if (!limiter.rested(nowMs)) break
      this.#limiters.delete(key)
      return limiter
    }
    return this.#shared
  }
}
