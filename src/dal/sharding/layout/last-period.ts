import {
  DAY_MS,
  type EngineName,
  endMsOf,
  type IntervalUnit,
  intervalOf,
  type Layout,
  rulesOf,
  specOf,
} from '../../core/index.ts'

/** The number of days before the end of an interval from which it causes a warning. */
const NOTICE_DAYS: Readonly<Record<IntervalUnit, number>> = { day: 14, month: 62, year: 62 }

/** A warning for each table whose last period has ended or will end soon. */
export function lastPeriodWarnings(layout: Layout, engine: EngineName, nowMs: number): string[] {
  const command = rulesOf(engine).isFile ? 'rebalance' : 'extend'

  return [...layout.tables.values()].flatMap((table) => {
    const interval = intervalOf(specOf(table))
    if (!interval) return []

    const endMs = endMsOf(interval)
    if (endMs - nowMs > NOTICE_DAYS[interval.unit] * DAY_MS) return []
    const end = new Date(endMs).toISOString().slice(0, 10)
    return `${table.name} has no period from ${end} on, so an insert of such a time fails; give its interval a later to, and run fenbu dal ${command}`
  })
}
