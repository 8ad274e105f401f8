/** The trace of one RPC call, as the terminal and the page show it. */
export interface CallTraceView {
  /** Name of the calling process, such as `gateway`. */
  readonly caller: string
  /** The request that it belongs to; empty if it belongs to none. */
  readonly requestId: string
  /** Wall-clock start time, in ms. */
  readonly startedMs: number
  readonly service: string
  readonly method: string
  /** The registry lookup: the number of instances, and whether the list was live or cached. */
  readonly instances: number
  readonly source: string
  /** Duration of the lookup. */
  readonly lookUpMs: number
  readonly attempts: readonly Attempt[]
  /** The fallback that replaced a failure, if any. */
  readonly degraded: string | undefined
  /** `ok`, or the code of the error. */
  readonly result: string
  readonly totalMs: number
}

export interface Attempt {
  /** Name and address of the instance that was chosen. */
  readonly instance: string
  readonly address: string
  /** Counted from the start of the call. */
  readonly startedAfterMs: number
  /** True for a hedged attempt, which started while another was in flight. */
  readonly beside: boolean
  /** The instances that the load balancer skipped, and why. */
  readonly skipped: readonly { readonly instance: string; readonly reason: string }[]
  readonly result: string
  readonly totalMs: number
  /** Time spent in the handler, as reported by the provider. */
  readonly handlerMs: number
}

/** A segment of an order's latency. */
interface Hop {
  readonly name: string
  readonly ms: number
}

/** Formats the call for an order, followed by the nested calls of its provider. */
export function* describeTraces(traces: readonly CallTraceView[]): Generator<string> {
  for (const [at, trace] of traces.entries()) {
    const indent = at === 0 ? '' : '   '
    const { caller, service, method, instances, source, lookUpMs, attempts } = trace
    yield `${indent}${caller} calls ${service}.${method}`
    yield `${indent}   lookup     ${instances} instances of ${service}, ${source} list, ${shown(lookUpMs)}`
    for (const [n, attempt] of attempts.entries()) {
      for (const { instance, reason } of attempt.skipped)
        yield `${indent}   skipped    ${instance}, ${reason}`
      yield `${indent}   chosen     ${attempt.instance} at ${attempt.address}`
      yield `${indent}   attempt ${n + 1}  ${attempt.result} after ${shown(attempt.totalMs)}, ${shown(attempt.handlerMs)} of it in the handler`
    }
    yield `${indent}   result     ${trace.result} after ${shown(trace.totalMs)}`
  }
  const [slowest] = [...hops(traces)].sort((a, b) => b.ms - a.ms)
  if (slowest) yield `The slowest hop: ${slowest.name}, ${shown(slowest.ms)}`
}

/** Splits the time of nested calls into round trips and handler time. */
function hops(traces: readonly CallTraceView[]): readonly Hop[] {
  return traces.flatMap(({ caller, service, method, totalMs, attempts }, at) => {
    const last = attempts.at(-1)
    if (!last) return [{ name: `${caller} waits for an instance of ${service}`, ms: totalMs }]
    const inner = at === 0 ? traces.slice(1).reduce((sum, one) => sum + one.totalMs, 0) : 0
    return [
      { name: `round trip from ${caller} to ${last.instance}`, ms: totalMs - last.handlerMs },
      {
        name: `${service}.${method} in ${last.instance}, including the database`,
        ms: last.handlerMs - inner,
      },
    ]
  })
}

function shown(ms: number): string {
  return `${ms.toFixed(1)} ms`
}
