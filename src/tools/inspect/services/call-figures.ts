// Sums the reports of instances, and decides whether a service is failing.
import type { CallSummary } from '../../../rpc/internal.ts'
import type { CallCounts, FailingService, MethodCalls, Percentile, ServiceCalls } from '../types.ts'
import type { ServiceReading } from './recent-calls.ts'

/** The figures of one method on one instance. */
interface Part {
  readonly boundsMs: readonly number[]
  readonly fiveMinutes: CallSummary
  readonly lastMinute?: CallSummary
  readonly sinceSuccess?: CallSummary['codes']
}

type Results = Pick<CallSummary, 'codes'>

/** Results that are no errors: the caller has cancelled the call itself, or repeats it on another instance. */
const NO_ERRORS = ['OK', 'RPC_CANCELLED', 'RPC_DRAINING']
/** The codes of fenbu's own modules. Those of `ID_`, `LOCK_` and `SESSION_` are left out, because applications use such names too. */
const FENBU_CODE = /^(?:RPC|GOVERNANCE|TX|MQ|DAL|KV|ENGINE|HOST|COORDINATION|REGISTRY|STORAGE|DUBBO|OPTION)_/
/** Codes of fenbu with which a working service answers a wrong request. */
const REQUEST_ERRORS = ['RPC_INPUT_INVALID', 'RPC_HTTP_EXCEPTION']

/** A service is failing if more than half of the calls, and at least this many, end with a fault. */
const FAULTS_MIN = 5
/** An error of the application may be a normal answer, so it takes more of them, and nearly all calls. */
const ERRORS_MIN = 10
const ERROR_SHARE_MIN = 0.9
/** With this many calls, the last minute alone decides, so that a problem of a busy service appears and ends soon. */
const BUSY_CALLS_MIN = 20
/** Number of error codes that are shown. */
const CODES_SHOWN = 3

/** The calls of each method in the last five minutes, most errors first. */
export function serviceCalls(reading: ServiceReading | undefined): ServiceCalls {
  const { reports = [], unread = [] } = reading ?? {}
  const methods = [...partsByMethod(reports)].map(([name, parts]): MethodCalls => {
    const timed = sum(parts.flatMap(({ fiveMinutes }) => fiveMinutes.buckets))
    const sumMs = sum(parts.map(({ fiveMinutes }) => fiveMinutes.sumMicros)) / 1000
    return {
      ...(name !== undefined && { name }),
      ...countsOf(parts.map(({ fiveMinutes }) => fiveMinutes)),
      ...(timed > 0 && {
        latency: { meanMs: sumMs / timed, p50: percentile(parts, 0.5), p99: percentile(parts, 0.99) },
      }),
    }
  })
  return {
    read: reports.length,
    unread,
    methods: methods.sort((a, b) => b.errors - a.errors || b.calls - a.calls),
  }
}

/**
 * Judges each method on its own, because many successful reads would hide that every write fails. If no method fails, it
 * judges the service as a whole, whose errors may be spread over many methods.
 */
export function failingService({ service, reports }: ServiceReading): FailingService | undefined {
  const byMethod = [...partsByMethod(reports)]
  const methods = byMethod.map(([name, parts]) => ({ name, summaries: decisiveForMethod(parts) }))
  const whole = decisive(byMethod.flatMap(([, parts]) => parts))

  for (const code of ['calls-failing', 'calls-rejected'] as const) {
    const applies = code === 'calls-failing' ? hasMostlyFaults : hasMostlyErrors
    const affected = methods.filter(({ summaries }) => applies(summaries))
    if (affected.length > 0) {
      const counts = countsOf(affected.flatMap(({ summaries }) => summaries))
      return { code, service, methods: affected.flatMap(({ name }) => name ?? []).sort(), ...counts }
    }
    if (applies(whole)) return { code, service, methods: [], ...countsOf(whole) }
  }
  return undefined
}

function hasMostlyFaults(summaries: readonly Results[]): boolean {
  const isFault = (code: string): boolean =>
    FENBU_CODE.test(code) && !NO_ERRORS.includes(code) && !REQUEST_ERRORS.includes(code)
  const faults = callsOf(summaries, isFault)
  return faults >= FAULTS_MIN && faults > callsOf(summaries) / 2
}

function hasMostlyErrors(summaries: readonly Results[]): boolean {
  const errors = callsOf(summaries, isError)
  return errors >= ERRORS_MIN && errors >= callsOf(summaries) * ERROR_SHARE_MIN
}

/**
 * Open breakers let only a few probes reach a failing method, so its earlier successes would outweigh its faults for minutes.
 * It is therefore also judged by its latest calls: those of the last minute, and those since its last success.
 */
function decisiveForMethod(parts: readonly Part[]): readonly Results[] {
  const usual = decisive(parts)
  if (hasMostlyFaults(usual)) return usual

  const lastMinute = parts.flatMap((part) => part.lastMinute ?? [])
  if (hasMostlyFaults(lastMinute)) return lastMinute

  // While one instance still succeeds, the breakers of the others send the calls to it.
  const latest = parts
    .filter((part) => part.lastMinute || part.sinceSuccess)
    .map(({ sinceSuccess }) => ({ codes: sinceSuccess ?? {} }))
  return latest.length > 0 && latest.every((results) => hasMostlyFaults([results])) ? latest : usual
}

/** The summaries of the period by which these calls are judged. */
function decisive(parts: readonly Part[]): readonly Results[] {
  const lastMinute = parts.flatMap((part) => part.lastMinute ?? [])
  return callsOf(lastMinute) >= BUSY_CALLS_MIN ? lastMinute : parts.map((part) => part.fiveMinutes)
}

/** The key is undefined for the calls of methods that the service does not have. */
function partsByMethod(reports: ServiceReading['reports']): ReadonlyMap<string | undefined, readonly Part[]> {
  const parts = new Map<string | undefined, Part[]>()
  for (const { boundsMs, services } of reports)
    for (const { name, ...periods } of services.flatMap(({ methods }) => methods)) {
      const known = parts.get(name) ?? []
      known.push({ ...periods, boundsMs })
      parts.set(name, known)
    }
  return parts
}

function countsOf(summaries: readonly Results[]): CallCounts {
  const errors = new Map<string, number>()
  for (const [code, count] of summaries.flatMap(({ codes }) => Object.entries(codes)))
    if (isError(code)) errors.set(code, (errors.get(code) ?? 0) + count)
  const codes = [...errors].map(([code, count]) => ({ code, count })).sort((a, b) => b.count - a.count)
  return { calls: callsOf(summaries), errors: sum([...errors.values()]), codes: codes.slice(0, CODES_SHOWN) }
}

/** The bucket in which the given share of the calls is reached. Instances may have different bounds. */
function percentile(parts: readonly Part[], share: number): Percentile {
  const buckets = parts
    .flatMap(({ boundsMs, fiveMinutes }) =>
      fiveMinutes.buckets.map((count, at) => ({
        count,
        boundMs: boundsMs[at] ?? boundsMs.at(-1) ?? 0,
        isAbove: at === boundsMs.length,
      })),
    )
    .sort((a, b) => a.boundMs - b.boundMs || Number(a.isAbove) - Number(b.isAbove))

  let left = share * sum(buckets.map(({ count }) => count))
  const { boundMs, isAbove } = buckets.find(({ count }) => {
    left -= count
    return left <= 0
  })!
  return { boundMs, isAbove }
}

function isError(code: string): boolean {
  return !NO_ERRORS.includes(code)
}

function callsOf(summaries: readonly Results[], selects: (code: string) => boolean = () => true): number {
  const counts = summaries.flatMap(({ codes }) => Object.entries(codes))
  return sum(counts.map(([code, count]) => (selects(code) ? count : 0)))
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
