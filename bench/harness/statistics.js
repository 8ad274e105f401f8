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

/** The ratio of the medians of two sides' rates, with the lowest and the highest ratio within one round. */
export function compareRates(ours, theirs) {
  const ratios = ours.map((rate, round) => rate / theirs[round])
  return {
    ratio: rounded(median(ours) / median(theirs)),
    lowest: rounded(Math.min(...ratios)),
    highest: rounded(Math.max(...ratios)),
  }
}

/** The ratios alone of named results of `compareRates`. */
export function ratiosIn(comparisons) {
  return Object.fromEntries(Object.entries(comparisons).map(([name, one]) => [name, one?.ratio]))
}
