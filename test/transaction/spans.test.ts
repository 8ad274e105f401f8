import { expect, it } from 'vitest'
import { settledSpans, spanOf } from '../../src/transaction/core/index.ts'

const PLACES = [9, 10].flatMap((epoch) => [1, 9, 10].map((number) => ({ epoch, number })))

it('spans include all transactions before the first open one, but no heuristic rollback and no future one', () => {
  for (let choice = 0; choice < 3 ** PLACES.length; choice++) {
    const having = (state: number) => PLACES.filter((_, at) => Math.floor(choice / 3 ** at) % 3 === state)
    const [open, forgotten] = [having(1), having(2)]
    const spans = settledSpans(PLACES.at(-1)!, open.toReversed(), forgotten.toReversed())
    const included = [...PLACES, { epoch: 10, number: 11 }, { epoch: 11, number: 1 }].filter((place) =>
      spans.some(({ low, high }) => low <= spanOf(place).low && spanOf(place).high <= high),
    )
    const before = open[0] ? PLACES.slice(0, PLACES.indexOf(open[0])) : PLACES
    expect(included).toEqual(before.filter((place) => !forgotten.includes(place)))
  }
})
