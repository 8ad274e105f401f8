import { isFenbuError } from 'fenbu'
import type { AcceptedOrder, Progress, Stage } from '../domain/services.ts'
import type { CallTraceView } from '../telemetry/call-trace.ts'
import { Decisions } from './decisions.ts'
import type { CallCount, OrderView } from './state.ts'

/** An order on the board, which is updated in place. */
interface Entry extends OrderView {
  /** The start on the monotonic clock. */
  readonly monotonicMs: number
  totalMs: number | undefined
  result: string
  unknownCode: string | undefined
  repeats: number
  stages: readonly Stage[] | undefined
  /** In the order of their arrival. */
  readonly journeys: CallTraceView[]
  droppedCalls: number
}

type OrderRequest = Pick<OrderView, 'requestId' | 'item' | 'quantity'>

/** The latest orders and their call traces, as the page shows them. */
export class Board {
  readonly decisions: Decisions = new Decisions()
  /** The oldest first. */
  readonly #orders: Entry[] = []
  readonly #calls: Record<string, { ok: number; failed: number }> = {}
  #number = 0

  /** The newest first. */
  get orders(): readonly OrderView[] {
    return [...this.#orders].reverse().map(({ monotonicMs: _, journeys, ...order }) => ({
      ...order,
      journeys: [...journeys].sort((a, b) => a.startedMs - b.startedMs),
    }))
  }

  get calls(): Readonly<Record<string, CallCount>> {
    return this.#calls
  }

  /** Shows a request as pending until `work` settles, then with its result. */
  async show<Result extends { readonly status: string }>(
    request: OrderRequest,
    work: Promise<Result>,
  ): Promise<Result> {
    const order = this.#repeat(request) ?? this.#open(request)
    try {
      const result = await work
      order.result = result.status
      return result
    } catch (error) {
      if (!isFenbuError(error) || error.outcome !== 'not-executed') order.unknownCode = codeOf(error)
      // A refused repeat says nothing about the first request, and an event may have overtaken the error.
      order.result = order.stages?.at(-1) ?? (order.unknownCode === undefined ? codeOf(error) : 'unknown')
      throw error
    } finally {
      order.totalMs = performance.now() - order.monotonicMs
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
    if (!order) return
    order.journeys.push(trace)
    if (order.journeys.length <= TRACES_MAX) return
    order.journeys.splice(indexToDrop(order.journeys), 1)
    order.droppedCalls++
  }

  /** Counts a request that repeats one with an unknown outcome, and returns the entry of that one. */
  #repeat({ requestId, item, quantity }: OrderRequest): Entry | undefined {
    const order = this.#orders.findLast((one) => one.requestId === requestId)
    if (order?.unknownCode === undefined || order.item !== item || order.quantity !== quantity)
      return undefined
    order.repeats++
    return order
  }

  #open(request: OrderRequest): Entry {
    const order: Entry = {
      ...request,
      number: ++this.#number,
      startedMs: Date.now(),
      monotonicMs: performance.now(),
      totalMs: undefined,
      result: 'pending',
      unknownCode: undefined,
      repeats: 0,
      stages: undefined,
      journeys: [],
      droppedCalls: 0,
    }
    this.#orders.push(order)
    if (this.#orders.length > ORDERS_MAX) this.#orders.splice(this.#indexToEvict(), 1)
    return order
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
const TRACES_MAX = 24

function isAbnormal({ result, repeats, journeys }: OrderView): boolean {
  if (!NORMAL_RESULTS.has(result) || repeats > 0) return true
  return journeys.some((trace) => trace.result !== 'ok' || trace.attempts.length > 1)
}

/** The oldest call of the most frequent method, so that many compensations do not displace the order's own calls. */
function indexToDrop(traces: readonly CallTraceView[]): number {
  const counts = traces.map(({ method }) => traces.filter((other) => other.method === method).length)
  return counts.indexOf(Math.max(...counts))
}

/** Strips the pid from `order-1/4711`: a process keeps its name across restarts. */
function nameOf(instance: string): string {
  return instance.split('/')[0] ?? instance
}

function codeOf(error: unknown): string {
  const { code } = error as { readonly code?: unknown }
  return typeof code === 'string' ? code : 'HTTP_INTERNAL'
}
