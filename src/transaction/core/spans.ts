/** Where a transaction stands among those of its office. */
export interface Position {
  readonly epoch: number
  readonly number: number
}

/** The transactions of an office from one to another, both included. Their texts sort as they were begun. */
export interface Span {
  readonly low: string
  readonly high: string
}

export function spanOf(position: Position): Span {
  const text = textOf(position)
  return { low: text, high: text }
}

/**
 * The transactions up to `last` in which a database owes nothing: it has committed its part, or never will have to. They end
 * before the first that is `open`, and leave out those that are `forgotten`, which may stay so for long.
 */
export function settledSpans(
  last: Position,
  open: readonly Position[],
  heuristic: readonly Position[],
): readonly Span[] {
  const end = [textOf(last), ...open.map((position) => textOf(position, -1))].sort()[0]!
  const holes = heuristic.filter((position) => textOf(position) <= end)
  const lows = [{ epoch: 0, number: 0 }, ...holes].map((position) => textOf(position, 1)).sort()
  const highs = [...holes.map((position) => textOf(position, -1)), end].sort()
  return lows.map((low, at) => ({ low, high: highs[at]! })).filter(({ low, high }) => low <= high)
}

/** Each number after the count of its digits. Nothing but digits, about whose order collations agree. */
function textOf({ epoch, number }: Position, offset = 0): string {
  return counted(String(epoch)) + counted(String(number + offset))
}

function counted(digits: string): string {
  return String(digits.length).padStart(2, '0') + digits
}
