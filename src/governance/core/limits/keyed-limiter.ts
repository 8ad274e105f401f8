import { growingLru, type Lru } from '../growing-lru.ts'
import type { Admission, Limiter } from './limiter.ts'

/**
 * One limiter per key, for at most `keysMax` keys. At that bound, the least recently used key is evicted if its limiter
 * is back in its initial state; otherwise new keys share one limiter. So no key exceeds its limit, however many keys a
 * client invents.
 */
export class KeyedLimiter {
  readonly #make: () => Limiter
  readonly #keysMax: number
  readonly #limiters: Lru<Limiter>
  readonly #shared: Limiter

  constructor(make: () => Limiter, keysMax: number) {
    this.#make = make
    this.#keysMax = keysMax
    this.#limiters = growingLru(keysMax)
    this.#shared = make()
  }

  get keys(): number {
    return this.#limiters.size
  }

  take(nowMs: number, key: string, permits = 1, leftMs?: number): Admission {
    const limiter = this.#limiters.get(key) ?? this.#newcomer(nowMs, key)
    return limiter.take(nowMs, permits, leftMs)
  }

  /** The limiter that has just decided on this key. */
  limiterOf(key: string): Limiter {
    return this.#limiters.peek(key) ?? this.#shared
  }

  #newcomer(nowMs: number, key: string): Limiter {
    const [oldest] = this.#limiters.size < this.#keysMax ? [] : this.#limiters.rvalues()
    if (oldest !== undefined && !oldest.rested(nowMs)) return this.#shared

    // A full cache evicts the oldest key, whose limiter is as good as a new one.
    const limiter = oldest ?? this.#make()
    this.#limiters.set(key, limiter)
    return limiter
  }
}
