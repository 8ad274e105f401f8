import type { Outcome } from '../../../src/platform/base/index.ts'
import type { Call } from '../model.ts'
import type { PlannedOperation } from './plan.ts'
import { EVENT, type Scheduler } from './scheduler.ts'
import type { Watch } from './trace-event.ts'

/** Client id of the probes after healing. */
const PROBER = -1
/** A client abandons an operation after this many model timeouts. */
const CLIENT_TIMEOUTS = 2

interface OpenCall extends Call {
  readonly askedMicros: number
  answeredAt: number
  outcome: Outcome
  value: unknown
}

/**
 * The simulated clients. Each has one operation in flight at a time. Requests and responses take no time, which makes
 * the linearizability check as strict as possible.
 */
export class Clients {
  readonly #scheduler: Scheduler
  readonly #operations: readonly PlannedOperation[]
  readonly #timeoutMicros: number
  readonly #watch: Watch | undefined
  readonly #calls: OpenCall[] = []
  /** The latest call of each client. */
  readonly #latest = new Map<number, OpenCall>()
  /** The node that last executed an operation; the default target of the next one. */
  #lastExecutor = 0
  #next = 0
  #position = 0
  /** True once a probe after healing has been executed. */
  hasProbed = false

  constructor(
    scheduler: Scheduler,
    operations: readonly PlannedOperation[],
    timeoutMs: number,
    watch: Watch | undefined,
  ) {
    this.#scheduler = scheduler
    this.#operations = operations
    this.#timeoutMicros = timeoutMs * 1000 * CLIENT_TIMEOUTS
    this.#watch = watch
    this.#plan()
  }

  get calls(): readonly Call[] {
    return this.#calls
  }

  askPlanned(): void {
    const { client, node = this.#lastExecutor, operation } = this.#operations[this.#next++]!
    const latest = this.#latest.get(client)
    const isWaiting =
      latest?.answeredAt === Number.POSITIVE_INFINITY &&
      this.#scheduler.nowMicros < latest.askedMicros + this.#timeoutMicros
    if (!isWaiting) this.#ask(client, node, operation)
    this.#plan()
  }

  probe(node: number, operation: unknown): void {
    this.#ask(PROBER, node, operation)
  }

  answered(request: number, outcome: Outcome, value: unknown): void {
    const call = this.#calls[request]!
    if (call.answeredAt !== Number.POSITIVE_INFINITY) return
    this.#watch?.(this.#scheduler.nowMicros, { type: 'answered', node: call.node, request, outcome, value })
    call.answeredAt = this.#position++
    call.outcome = outcome
    call.value = value
    if (outcome === 'executed') this.#lastExecutor = call.node
    if (call.client === PROBER && outcome === 'executed') this.hasProbed = true
  }

  #ask(client: number, node: number, operation: unknown): void {
    const call: OpenCall = {
      client,
      node,
      operation,
      askedMicros: this.#scheduler.nowMicros,
      askedAt: this.#position++,
      answeredAt: Number.POSITIVE_INFINITY,
      outcome: 'unknown',
      value: undefined,
    }
    this.#latest.set(client, call)
    const request = this.#calls.push(call) - 1
    this.#watch?.(this.#scheduler.nowMicros, { type: 'asked', client, node, request, operation })
    this.#scheduler.add(this.#scheduler.nowMicros, EVENT.request, node, 0, request, operation)
  }

  #plan(): void {
    const planned = this.#operations[this.#next]
    if (planned) this.#scheduler.add(planned.atMs * 1000, EVENT.operation, 0, 0, 0, undefined)
  }
}
