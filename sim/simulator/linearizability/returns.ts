import type { Operation } from '../history/operation.ts'

/** A pending operation and its bit in operation sets. */
export interface Indexed {
  readonly operation: Operation
  readonly bit: bigint
}

/** The return of an operation, by which it must be linearized. */
export interface Return {
  readonly ending: Indexed
  /** Concurrent operations that return later. */
  readonly others: readonly Indexed[]
  /** Number of indeterminate operations invoked so far. */
  readonly indeterminateBegun: number
}

/** The input of a search: the returns in order, and the indeterminate operations. */
export interface Returns {
  readonly returns: readonly Return[]
  readonly indeterminate: readonly Indexed[]
}

/** `operations` must be in invocation order. Bits are reused to keep the sets small. */
export function returnsOf(operations: readonly Operation[]): Returns {
  const indeterminate = operations
    .filter(({ returnedAt }) => returnedAt === Number.POSITIVE_INFINITY)
    .map((operation, index) => ({ operation, bit: 1n << BigInt(index) }))
  const ending = operations.filter(({ returnedAt }) => returnedAt !== Number.POSITIVE_INFINITY)
  const active: (Indexed | undefined)[] = []
  const returns: Return[] = []
  let begun = 0
  let indeterminateBegun = 0
  for (const last of [...ending].sort((a, b) => a.returnedAt - b.returnedAt)) {
    for (; begun < ending.length && ending[begun]!.invokedAt < last.returnedAt; begun++) {
      const free = active.indexOf(undefined)
      const index = free === -1 ? active.length : free
      active[index] = { operation: ending[begun]!, bit: 1n << BigInt(index) }
    }
    while (
      indeterminate[indeterminateBegun] &&
      indeterminate[indeterminateBegun]!.operation.invokedAt < last.returnedAt
    )
      indeterminateBegun++
    const index = active.findIndex((indexed) => indexed?.operation === last)
    const others = active.filter(
      (indexed) => indexed !== undefined && indexed.operation !== last,
    ) as Indexed[]
    returns.push({ ending: active[index]!, others, indeterminateBegun })
    active[index] = undefined
  }
  return { returns, indeterminate }
}
