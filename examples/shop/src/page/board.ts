import type { AcceptedOrder, Progress, Stage } from '../domain/services.ts'
import type { CallTraceView } from '../telemetry/call-trace.ts'
import { Decisions } from './decisions.ts'
import type { CallCount, OrderView } from './state.ts'

/** An order on the board, which is updated in place. */
interface Entry extends OrderView {
  totalMs: number | undefined
  result: string
  stages: readonly Stage[] | undefined
  readonly journeys: CallTraceView[]
}

/** The latest orders and their call traces, as the page shows them. */
export class Board {
  readonly decisions: Decisions = new Decisions()
  /** The oldest first. */
  readonly #orders: Entry[] = []
  readonly #calls: Record<string, { ok: number; failed: number }> = {}
  #number = 0

  /** The newest first. */
  get orders(): readonly OrderView[] {
    return [...this.#orders].reverse()
  }

  get calls(): Readonly<Record<string, CallCount>> {
    return this.#calls
  }

  /** Shows a request as pending until `work` settles, then with its result. */
  async show<Result extends { readonly status: string }>(
    { requestId, item, quantity }: Pick<OrderView, 'requestId' | 'item' | 'quantity'>,
    work: Promise<Result>,
  ): Promise<Result> {
    const start = performance.now()
    const order: Entry = {
      number: ++this.#number,
      requestId,
      item,
      quantity,
      startedMs: Date.now(),
      totalMs: undefined,
      result: 'pending',
      stages: undefined,
      journeys: [],
    }
    this.#orders.push(order)
    if (this.#orders.length > ORDERS_MAX) this.#orders.splice(this.#indexToEvict(), 1)
    try {
      const result = await work
      order.result = result.status
      return result
    } catch (error) {
      order.result = codeOf(error)
      throw error
    } finally {
      order.totalMs = performance.now() - start
    }
  }

  /** Shows an asynchronous order. */
  async accept({ id, item, quantity }: AcceptedOrder, work: Promise<Progress>): Promise<Progress> {
    const progress = await this.show({ requestId: id, item, quantity }, work)
    // The buyer's event may have arrived before this point.
    this.reached(id, 'accepted')
    return progress
  }

  /** Records a stage of an asynchronous order. Events may be duplicated or reordered. */
  reached(requestId: string, stage: Stage): void {
    const order = this.#orders.findLast((one) => one.requestId === requestId)
    if (!order) return
    const known = new Set([...(order.stages ?? []), stage])
    order.stages = STAGES.filter((one) => known.has(one))
    order.result = order.stages.at(-1) ?? stage
  }

  /** Records the status that a payment or a lookup has found for an unpaid order. */
  found<Result extends { readonly status: string } | null>(requestId: string, result: Result): Result {
    const order = this.#orders.findLast((one) => one.requestId === requestId)
    if (result && order?.result === 'unpaid' && result.status !== 'cancelling') order.result = result.status
    return result
  }

  /** Adds a call to the newest request that it was made for. */
  add(trace: CallTraceView): void {
    this.decisions.add(trace)
    for (const { instance, result } of trace.attempts) {
      if (result !== WITHDRAWN) this.#count(nameOf(instance), result === 'ok')
    }
    const order = this.#orders.findLast(({ requestId }) => requestId === trace.requestId)
    if (!order || order.journeys.length >= TRACES_MAX) return
    order.journeys.push(trace)
    order.journeys.sort((a, b) => a.startedMs - b.startedMs)
  }

  /**
   * Index of the order to evict: the oldest uneventful one. Up to `ABNORMAL_MAX` failed or retried orders stay longer.
   */
  #indexToEvict(): number {
    const abnormal = this.#orders.filter(isAbnormal)
    const leaving =
      abnormal.length > ABNORMAL_MAX
        ? abnormal[0]
        : this.#orders.find((order) => order.totalMs && !isAbnormal(order))
    return leaving ? this.#orders.indexOf(leaving) : 0
  }

  #count(name: string, ok: boolean): void {
    this.#calls[name] ??= { ok: 0, failed: 0 }
    this.#calls[name][ok ? 'ok' : 'failed']++
  }
}

/** The stages in chronological order. */
const STAGES: readonly Stage[] = ['accepted', 'confirmed', 'rejected', 'shipped', 'notified']

/** Results of an order that has not failed. */
const NORMAL_RESULTS: ReadonlySet<string> = new Set(['pending', 'sold-out', 'unpaid', 'cancelled', ...STAGES])

/** Result of an attempt that lost to a hedged attempt. */
const WITHDRAWN = 'withdrawn'

/** Limit on the orders shown. */
const ORDERS_MAX = 12

/** Limit on the failed or retried orders among them. */
const ABNORMAL_MAX = 6

/** Limit on the call traces of one order. */
const TRACES_MAX = 12

function isAbnormal({ result, journeys }: OrderView): boolean {
  if (!NORMAL_RESULTS.has(result)) return true
  return journeys.some((trace) => trace.result !== 'ok' || trace.attempts.length > 1)
}

/** Strips the pid from `order-1/4711`: a process keeps its name across restarts. */
function nameOf(instance: string): string {
  return instance.split('/')[0] ?? instance
}

function codeOf(error: unknown): string {
  const { code } = error as { readonly code?: unknown }
  return typeof code === 'string' ? code : 'HTTP_INTERNAL'
}
