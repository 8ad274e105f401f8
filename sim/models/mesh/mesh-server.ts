import {
  AdaptiveConcurrency,
  type AttemptOutcome,
  OverloadLimit,
  SERVER_ADAPTIVE_DEFAULTS,
} from '../../../src/governance/core/index.ts'
import { chance, type VirtualTime } from '../../simulator/index.ts'
import { type MeshPolicy, SERVICE_MS, type ServerFaults, WORKERS } from './mesh-options.ts'

/** One attempt in flight. */
export interface Attempt {
  /** Time at which the client stops waiting, in ms. */
  readonly deadlineMs: number
  answer(outcome: AttemptOutcome): void
}

interface Work {
  readonly attempt: Attempt
  readonly arrivedMs: number
  hasEnded: boolean
  /** Time at which its deadline passed. */
  timedOutMs?: number
}

/** A splittable source of random numbers. */
export interface SplittableRandom {
  uint32(): number
  split(name: string): SplittableRandom
}

/** A server with a queue, workers and injected faults. Rejections and failures use no worker. */
export class MeshServer {
  readonly #time: VirtualTime
  readonly #random: SplittableRandom
  readonly #policy: MeshPolicy
  readonly #faults: ServerFaults
  readonly #admission: AdaptiveConcurrency | undefined
  readonly #overload: OverloadLimit | undefined
  #queue: Work[] = []
  #head = 0
  #busy = 0

  constructor(time: VirtualTime, random: SplittableRandom, policy: MeshPolicy, faults: ServerFaults) {
    this.#time = time
    this.#random = random
    this.#policy = policy
    this.#faults = faults
    this.#admission = policy.adaptive && new AdaptiveConcurrency(policy.adaptive)
    this.#overload = policy.adaptive === SERVER_ADAPTIVE_DEFAULTS ? new OverloadLimit() : undefined
  }

  receive(attempt: Attempt): void {
    const nowMs = this.#time.nowMs
    if (this.#isDown(nowMs)) attempt.answer('failed')
    else if (this.#isFaulty(nowMs) && chance(this.#random, this.#faults.failing ?? 0)) attempt.answer('error')
    else if (this.#overload?.admits(nowMs, attempt.deadlineMs - nowMs, 'normal') === false)
      attempt.answer('refused')
    else if (this.#admission && !this.#admission.acquire('normal')) attempt.answer('refused')
    else this.#enqueue({ attempt, arrivedMs: nowMs, hasEnded: false })
  }

  #enqueue(work: Work): void {
    const overload = this.#overload
    if (overload) {
      const timeoutMs = work.attempt.deadlineMs - work.arrivedMs
      overload.started()
      this.#time.after(Math.max(0, timeoutMs), () => {
        if (work.hasEnded) return
        work.timedOutMs = this.#time.nowMs
        overload.timedOut(work.timedOutMs, work.arrivedMs, timeoutMs)
      })
    }
    this.#queue.push(work)
    this.#work()
  }

  #work(): void {
    while (this.#busy < WORKERS && this.#head < this.#queue.length) {
      const work = this.#queue[this.#head++]!
      if (this.#head > 1_024 && this.#head * 2 > this.#queue.length) {
        this.#queue = this.#queue.slice(this.#head)
        this.#head = 0
      }
      if (this.#policy.deadlines && this.#time.nowMs >= work.attempt.deadlineMs) this.#ended(work)
      else this.#start(work)
    }
  }

  #start(work: Work): void {
    this.#busy++
    this.#time.after(this.#serviceMs(), () => {
      this.#busy--
      this.#ended(work)
      work.attempt.answer(this.#isDown(this.#time.nowMs) ? 'failed' : 'ok')
      this.#work()
    })
  }

  /** Reports the call as an RPC provider does. */
  #ended(work: Work): void {
    const { attempt, arrivedMs, timedOutMs } = work
    const { nowMs } = this.#time
    work.hasEnded = true
    if (timedOutMs !== undefined) this.#overload?.abandonedEnded(timedOutMs)
    else this.#overload?.responded(nowMs, arrivedMs, attempt.deadlineMs - arrivedMs)
    this.#admission?.onEnd(nowMs, nowMs - arrivedMs, nowMs >= attempt.deadlineMs ? 'expired' : 'success')
  }

  #serviceMs(): number {
    const slowness = this.#isFaulty(this.#time.nowMs) ? (this.#faults.slowness ?? 1) : 1
    return -Math.log(1 - this.#random.uint32() / 2 ** 32) * SERVICE_MS * slowness
  }

  #isDown(nowMs: number): boolean {
    const { flappingMs } = this.#faults
    return flappingMs !== undefined && this.#isFaulty(nowMs) && Math.floor(nowMs / flappingMs) % 2 === 1
  }

  #isFaulty(nowMs: number): boolean {
    const { fromMs = 0, untilMs = Number.POSITIVE_INFINITY } = this.#faults
    return nowMs >= fromMs && nowMs < untilMs
  }
}
