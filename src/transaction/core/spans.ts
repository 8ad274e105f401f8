/** Where a transaction stands among those of its office. */
export interface Place {
  readonly epoch: number
  readonly number: number
}

/** The transactions of an office from one to another, both included. Their texts sort as they were begun. */
export interface Span {
  readonly low: string
  readonly high: string
}

export function spanOf(place: Place): Span {
  const text = textOf(place)
  return { low: text, high: text }
}

/**
 * The transactions up to `last` in which a database owes nothing: it has committed its part, or never will have to. They end
 * before the first that is `open`, and leave out those that are `forgotten`, which may stay so for long.
 */
export function settledSpans(
  last: Place,
  open: readonly Place[],
  forgotten: readonly Place[],
): readonly Span[] {
  const end = [textOf(last), ...open.map((place) => textOf(place, -1))].sort()[0]!
  const holes = forgotten.filter((place) => textOf(place) <= end)
  const lows = [{ epoch: 0, number: 0 }, ...holes].map((place) => textOf(place, 1)).sort()
  const highs = [...holes.map((place) => textOf(place, -1)), end].sort()
  return lows.map((low, at) => ({ low, high: highs[at]! })).filter(({ low, high }) => low <= high)
}

/** Each number after the count of its digits. Nothing but digits, about whose order collations agree. */
function textOf({ epoch, number }: Place, offset = 0): string {
  return counted(String(epoch)) + counted(String(number + offset))
}

function counted(digits: string): string {
  return String(digits.length).padStart(2, '0') + digits
}
