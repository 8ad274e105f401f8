import { setTimeout as sleep } from 'node:timers/promises'
import type { SupervisedProcess } from '../supervisor/supervised-process.ts'
import { seededInteger } from './seeded-random.ts'

/** A planned kill or freeze, `delayMs` after order number `order` starts. */
export interface PlannedKill {
  readonly order: number
  readonly delayMs: number
  /** Index into the list of victims. */
  readonly victim: number
}

/** One kill for every 25 orders, at least two, over the first nine tenths of the orders. */
export function planKills(seed: number, orders: number, victims: number): readonly PlannedKill[] {
  return Array.from({ length: Math.max(2, Math.floor(orders / 25)) }, (_, n) => ({
    order: seededInteger(seed, `kill ${n} at order`, Math.max(1, Math.floor(orders * 0.9))),
    delayMs: seededInteger(seed, `kill ${n} delay`, 40),
    victim: seededInteger(seed, `kill ${n} victim`, victims),
  }))
}

/** One kill for each victim, evenly spaced over the orders. The seed chooses the first victim. */
export function planRound(seed: number, orders: number, victims: number): readonly PlannedKill[] {
  const first = seededInteger(seed, 'first of the round', Math.max(1, victims))
  return Array.from({ length: victims }, (_, n) => ({
    order: Math.floor((orders * (n + 1)) / (victims + 1)),
    delayMs: 0,
    victim: (first + n) % victims,
  }))
}

/**
 * Carries out a plan of kills, or of freezes if `freezeMs` is set. Each waits until its victim is up, and with
 * `oneAtATime` until all other victims are up too.
 */
export class Killer {
  readonly #plan: readonly PlannedKill[]
  readonly #victims: readonly SupervisedProcess[]
  readonly #signal: AbortSignal
  readonly #oneAtATime: boolean
  readonly #freezeMs: number | undefined
  readonly #killed = new Set<number>()

  constructor(
    plan: readonly PlannedKill[],
    victims: readonly SupervisedProcess[],
    signal: AbortSignal,
    { oneAtATime = false, freezeMs }: { readonly oneAtATime?: boolean; readonly freezeMs?: number } = {},
  ) {
    this.#plan = plan
    this.#victims = victims
    this.#signal = signal
    this.#oneAtATime = oneAtATime
    this.#freezeMs = freezeMs
  }

  /** Whether that process was killed by this killer. */
  has(pid: number): boolean {
    return this.#killed.has(pid)
  }

  /** Resolves when the kills that are planned for that order were carried out. */
  async orderStarts(n: number): Promise<void> {
    await Promise.all(this.#plan.filter(({ order }) => order === n).map((kill) => this.#execute(kill)))
  }

  async #execute({ delayMs, victim }: PlannedKill): Promise<void> {
    await sleep(delayMs)
    const process = this.#victims[victim]
    while (process && !this.#signal.aborted) {
      const needed = this.#oneAtATime ? this.#victims : [process]
      if (needed.every(({ state, pid }) => state === 'up' && !this.#killed.has(pid))) {
        if (this.#freezeMs !== undefined) return process.freeze(this.#freezeMs)
        this.#killed.add(process.pid)
        process.kill('SIGKILL')
        return
      }
      await sleep(POLL_MS)
    }
  }
}

const POLL_MS = 10
