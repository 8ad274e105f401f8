// A message consumer does not know the connection pools that its handlers use. Both know the signal of a delivery, through
// which a pool reports that it is frozen.

/** Returns the problem of a pool, while it has one. */
type StallReport = () => string | undefined

const bySignal = new WeakMap<AbortSignal, Set<StallReport>>()

/** Records that work with this signal uses the pool of `report`. */
export function addStallReport(signal: AbortSignal, report: StallReport): void {
  reportsOf(signal).add(report)
}

/** Makes the pools that get `derived` report to the owner of `source`. */
export function shareStallReports(derived: AbortSignal, source: AbortSignal): void {
  bySignal.set(derived, reportsOf(source))
}

/** The problem of a pool that work with this signal has used. */
export function reportedStall(signal: AbortSignal): string | undefined {
  return [...(bySignal.get(signal) ?? [])].map((report) => report()).find((text) => text !== undefined)
}

function reportsOf(signal: AbortSignal): Set<StallReport> {
  const reports = bySignal.get(signal) ?? new Set()
  bySignal.set(signal, reports)
  return reports
}
