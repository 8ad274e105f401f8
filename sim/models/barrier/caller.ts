import { below, between, chance, type Host, type RandomSource } from '../../simulator/index.ts'
import type { BarrierCall, BarrierOp } from './barrier-call.ts'
import { type BarrierAnswer, type BarrierTypes, type CallSequence, RETENTION_MS } from './barrier-types.ts'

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
  readonly #open = new Map<number, { readonly call: BarrierCall; readonly sequence: CallSequence }>()

  constructor(host: Host<BarrierTypes>, service: number, random: RandomSource) {
    this.#host = host
    this.#service = service
    this.#random = random
  }

  get isIdle(): boolean {
    return this.#open.size === 0
  }

  begin(request: number, sequence: CallSequence): void {
    for (let subject = request * SUBJECTS; subject < (request + 1) * SUBJECTS; subject++) {
      this.#call(
        subject,
        sequence === 'delivered' || sequence === 'id reused' ? 'message' : 'action',
        sequence,
      )
      if (sequence === 'given up') this.#call(subject, 'cancel', sequence)
      if (sequence === 'id reused') this.#call(subject, 'other message', sequence)
    }
  }

  repeat(): void {
    for (const { call } of this.#open.values()) this.#host.send(this.#service, call)
  }

  answered({ call, verdict }: BarrierAnswer): void {
    const { subject, op } = call
    const open = this.#open.get(subject)
    if (open?.call.op !== op) return
    const { sequence } = open
    if (op === 'action')
      this.#call(subject, verdict === 'do' && sequence === 'confirmed' ? 'confirm' : 'cancel', sequence)
    else if (verdict !== 'failed') {
      this.#open.delete(subject)
      this.#host.answer(Math.floor(subject / SUBJECTS), 'executed')
    }
  }

  #call(subject: number, op: BarrierOp, sequence: CallSequence): void {
    const call = { type: 'call', subject, op } as const
    const send = (): void => this.#host.send(this.#service, call)
    this.#open.set(subject, { call, sequence })
    for (let copies = 1 + below(this.#random, COPIES_MAX); copies > 0; copies--) send()
    if (chance(this.#random, STRAGGLERS)) this.#host.after(between(this.#random, 0, 2 * RETENTION_MS), send)
  }
}
