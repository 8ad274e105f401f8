import { backoffMs, type Random } from '../../base/index.ts'
import type { Address } from '../address.ts'

/** Initial backoff, and the range of the jitter before the first attempt, in ms. */
const DELAY_MS_MIN = 50

/**
 * Chooses the next host to connect to, round-robin in a shuffled order so that clients spread over the servers, and the
 * backoff before the attempt.
 */
export class HostRotation {
  readonly #hosts: readonly Address[]
  readonly #random: Random
  readonly #delayMsMax: number
  #next = 0

  constructor(hosts: readonly Address[], random: Random, delayMsMax: number) {
    this.#hosts = shuffled(hosts, random)
    this.#random = random
    this.#delayMsMax = delayMsMax
  }

  next(): Address {
    const host = this.#hosts[this.#next]!
    this.#next = (this.#next + 1) % this.#hosts.length
    return host
  }

  /** Delay after `failures` consecutive failures, in ms. It doubles with each pass over the hosts, with jitter. */
  delayMs(failures: number): number {
    const fraction = this.#random.uint32() / 2 ** 32
    const round = Math.floor(failures / this.#hosts.length)
    // The first pass has no backoff, only jitter, so that clients do not all arrive in the same millisecond.
    if (round === 0) return Math.min(DELAY_MS_MIN, this.#delayMsMax) * fraction
    return backoffMs(DELAY_MS_MIN, this.#delayMsMax, round, 1 - fraction)
  }
}

function shuffled<Item>(items: readonly Item[], random: Random): readonly Item[] {
  const order = [...items]
  for (let i = order.length - 1; i > 0; i--) {
    const other = random.uint32() % (i + 1)
    const held = order[i]!
    order[i] = order[other]!
    order[other] = held
  }
  return order
}
