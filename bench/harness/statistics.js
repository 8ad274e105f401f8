export function median(values) {
  return quantile(
    [...values].sort((a, b) => a - b),
    0.5,
  )
}

/** Of values in ascending order. */
export function quantile(sorted, share) {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))]
}

/** Rounds to three significant digits, which is more than a benchmark can resolve. */
export function rounded(value) {
  return Number(value.toPrecision(3))
}

/** Turns fenbu's share of another's time into a ratio of speeds, which is how the benchmarks page shows every ratio. */
export function speedRatio(timeRatio) {
  return timeRatio === undefined ? '' : rounded(1 / timeRatio)
}
