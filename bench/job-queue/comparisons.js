import { compareRates, median, rounded } from '../harness/statistics.js'

/** Each as a figure, a side of fenbu, and the side that it is compared with. */
export const COMPARISONS = [
  ['executed', 'plain', 'batching'],
  ['executed', 'plain', 'graphile'],
  ['executed', 'plain', 'boss'],
  ['executed', 'distant', 'distantBatching'],
  ['executed', 'distant', 'distantGraphile'],
  ['executed', 'distant', 'distantBoss'],
  ['executed', 'step', 'plain'],
  ['executed', 'mariadb', 'plain'],
  ['executed', 'workers', 'plain'],
  ['executed', 'million', 'plain'],
  // graphile-worker stores jobs in the same way with and without batching. The faster side has the full backlog.
  ['stored', 'plain', 'batching'],
  ['stored', 'plain', 'boss'],
  ['stored', 'distant', 'distantBatching'],
  ['stored', 'distant', 'distantBoss'],
  ['latencyMs', 'plain', 'batching'],
  ['latencyMs', 'plain', 'graphile'],
  ['latencyMs', 'plain', 'boss'],
  ['latencyMs', 'plain', 'mariadb'],
]

export function keyOf(figure, ours, theirs) {
  return `${figure}: ${ours} ÷ ${theirs}`
}

/** The ratios of speeds of the sides that have run, by `keyOf`. `sides` has the figures of each round, by side. */
export function compareSides(sides) {
  const speedsOf = (side, figure) =>
    sides[side].map((round) => (figure === 'latencyMs' ? 1 / round[figure] : round[figure]))

  const available = COMPARISONS.filter(([, ours, theirs]) => ours in sides && theirs in sides)
  return Object.fromEntries(
    available.map(([figure, ours, theirs]) => [
      keyOf(figure, ours, theirs),
      compare(speedsOf(ours, figure), speedsOf(theirs, figure)),
    ]),
  )
}

/** A side that has run only once, outside the rounds, has no range. */
function compare(ours, theirs) {
  if (ours.length === theirs.length) return compareRates(ours, theirs)
  const ratio = rounded(median(ours) / median(theirs))
  return { ratio, lowest: ratio, highest: ratio }
}
