import {
  type HistoryEvent,
  type Operation,
  operationsOf,
  type SequentialObject,
} from '../../../sim/simulator/index.ts'

/**
 * Tries every order of a few operations on one key, with each indeterminate one at any position or omitted. It shares
 * only the object with the search that it checks.
 */
export function isLinearizable<State>(
  events: readonly HistoryEvent[],
  object: SequentialObject<State>,
): boolean {
  const goesOn = (state: State, left: readonly Operation[]): boolean => {
    if (left.every(({ returnedAt }) => returnedAt === Number.POSITIVE_INFINITY)) return true
    const firstEnd = Math.min(...left.map(({ returnedAt }) => returnedAt))
    return left.some((next) => {
      const after = next.invokedAt < firstEnd ? object.apply(state, next) : undefined
      return (
        after !== undefined &&
        goesOn(
          after,
          left.filter((other) => other !== next),
        )
      )
    })
  }
  return goesOn(object.initial, operationsOf(events))
}
