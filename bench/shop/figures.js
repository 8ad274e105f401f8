// Reduces rounds to the figures of a case.
import { median, quantile, rounded } from '../harness/statistics.js'

const sum = (values) => values.reduce((total, value) => total + value, 0)
const latency = (values, share) =>
  values.length === 0 ? null : rounded(quantile(Float64Array.from(values).sort(), share))

/** The role of a process: `order` for `order-1`. */
const roleOf = (name) => name.replace(/-\d+$/, '')

/** Adds up records of amounts by process name into one by role, with a `total`, and divides it. */
export function byRole(records, divisor) {
  const sums = { total: 0 }
  for (const [name, amount] of records.flatMap(Object.entries)) {
    sums[roleOf(name)] = (sums[roleOf(name)] ?? 0) + amount
    sums.total += amount
  }
  return Object.fromEntries(Object.entries(sums).map(([role, amount]) => [role, rounded(amount / divisor)]))
}

export function timedFigures(rounds) {
  const orders = sum(rounds.map((round) => round.orders))
  const all = (what) => rounds.flatMap((round) => round[what])
  return {
    ordersPerSecond: rounded(median(rounds.map((round) => (round.orders * 1000) / round.ms))),
    p50Ms: median(rounds.map((round) => latency(round.latenciesMs, 0.5))),
    p99Ms: latency(all('latenciesMs'), 0.99),
    orders,
    refused: all('refusalsMs').length,
    refusalP50Ms: latency(all('refusalsMs'), 0.5),
    failed: all('failures').length,
    cpuMsPerOrder: byRole(all('cpuMs'), orders),
    wakeUpsPerOrder: byRole(all('wakeUps'), orders),
  }
}

export function countedFigures({ orders, statements, roundTrips, fsyncs }) {
  const perOrder = (counts) => rounded(sum(counts.map(([, count]) => count)) / orders)
  return {
    statementsPerOrder: perOrder(statements),
    roundTripsPerOrder: roundTrips ? perOrder(roundTrips) : null,
    fsyncsPerOrder: fsyncs ? byRole([fsyncs], orders) : null,
  }
}

/** One line for each round trip of a counted round, or for each statement on SQLite, the most frequent first. */
export function statementLines({ orders, statements, roundTrips }) {
  const counts = new Map()
  for (const [text, count] of roundTrips ?? statements) {
    const shape = text
      .replace(/'[^']*'/g, "'…'")
      .replace(/fenbu_[0-9a-f]{8}_/g, 'fenbu_')
      .replace(/\s+/g, ' ')
      .trim()
      .slice(0, 160)
    counts.set(shape, (counts.get(shape) ?? 0) + count)
  }
  return [...counts]
    .sort(([, a], [, b]) => b - a)
    .map(([text, count]) => `${(count / orders).toFixed(3)}  ${text}`)
}
