import { below, between, chance, type Host, type RandomSource } from '../../sim/index.ts'
import {
  type BarrierAnswer,
  type BarrierCall,
  type BarrierTypes,
  RETENTION_MS,
  type Story,
  type Wish,
} from './barrier-types.ts'

/** Number of subjects for which each request runs its sequence. */
const SUBJECTS = 3
const COPIES_MAX = 3
/** The share of calls of which one more copy comes much later. */
const STRAGGLERS = 0.2

/** A worst-case coordinator or broker: it sends every call several times, and retries until it has an answer. */
export class Caller {
  readonly #host: Host<BarrierTypes>
  readonly #service: number
  readonly #random: RandomSource
  /** The call whose answer each subject waits for. */
  readonly #open = new Map<number, { readonly call: BarrierCall; readonly story: Story }>()

  constructor(host: Host<BarrierTypes>, service: number, random: RandomSource) {
    this.#host = host
    this.#service = service
    this.#random = random
  }

  get isIdle(): boolean {
    return this.#open.size === 0
  }

  begin(request: number, story: Story): void {
    for (let subject = request * SUBJECTS; subject < (request + 1) * SUBJECTS; subject++) {
      this.#call(subject, story === 'delivered' || story === 'id reused' ? 'message' : 'action', story)
      if (story === 'given up') this.#call(subject, 'cancel', story)
      if (story === 'id reused') this.#call(subject, 'other message', story)
    }
  }

  repeat(): void {
    for (const { call } of this.#open.values()) this.#host.send(this.#service, call)
  }

  answered({ call, verdict }: BarrierAnswer): void {
    const { subject, wish } = call
    const open = this.#open.get(subject)
    if (open?.call.wish !== wish) return
    const { story } = open
    if (wish === 'action')
      this.#call(subject, verdict === 'do' && story === 'confirmed' ? 'confirm' : 'cancel', story)
    else if (verdict !== 'failed') {
      this.#open.delete(subject)
      this.#host.answer(Math.floor(subject / SUBJECTS), 'executed')
    }
  }

  #call(subject: number, wish: Wish, story: Story): void {
    const call = { type: 'call', subject, wish } as const
    const send = (): void => this.#host.send(this.#service, call)
    this.#open.set(subject, { call, story })
    for (let copies = 1 + below(this.#random, COPIES_MAX); copies > 0; copies--) send()
    if (chance(this.#random, STRAGGLERS)) this.#host.after(between(this.#random, 0, 2 * RETENTION_MS), send)
  }
}
