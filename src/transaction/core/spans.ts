/** The position of a transaction among those of its coordinator. */
export interface Position {
  readonly epoch: number
  readonly number: number
}

/**
 * An inclusive range of a coordinator's transactions. The bounds are strings that sort in the order of the positions.
 */
export interface Span {
  readonly low: string
  readonly high: string
}

export function spanOf(position: Position): Span {
  const text = textOf(position)
  return { low: text, high: text }
}

/**
 * The ranges up to `last` in which a database has nothing left to commit. They end before the first `open` transaction,
 * and leave out the `heuristic` rollbacks, which may stay unrepaired for a long time.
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

/** Prefixes each number with its digit count. It uses only digits, which all collations order alike. */
function textOf({ epoch, number }: Position, offset = 0): string {
  return counted(String(epoch)) + counted(String(number + offset))
}

function counted(digits: string): string {
  return String(digits.length).padStart(2, '0') + digits
}
