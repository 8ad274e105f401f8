import { expect, test } from 'vitest'
import {
  checkLinearizability,
  type HistoryEvent,
  pick,
  register,
  seededRandom,
} from '../../../sim/simulator/index.ts'
import { effort } from '../../effort.ts'
import { drawnHistory } from './history-diagram.ts'
import { legalHistory } from './random-operations.ts'
import { SAMPLES } from './samples.ts'

test('an illegal history is shown up to the end with which it became impossible', () => {
  const history = drawnHistory(`
[write 1] [write 2] [read = 2]               [read = 2]
                                [read = 1]               [read = 0]`)
  expect(checkLinearizability(history, register)).toEqual({
    verdict: 'illegal',
    key: null,
    operation: expect.objectContaining({ f: 'read', result: 1 }),
    events: history.slice(0, 8),
    states: ['2'],
  })
})

test('an operation that ends later may have had any result until then', () => {
  const history = drawnHistory(`
[write 1] [cas 1 5 = false ]
            [read = 5]`)
  const judged = checkLinearizability(history, register)
  expect(judged).toMatchObject({ verdict: 'illegal', operation: { f: 'cas' }, events: history })
})

test('every key has a history of its own', () => {
  const history = ['x', 'y'].flatMap((key, process) =>
    drawnHistory('[write 1] [read = 1]').map((event) => ({ ...event, key, process })),
  )
  const numbered = history.map((event, index) => ({ ...event, index }))
  expect(checkLinearizability(numbered, register)).toEqual({ verdict: 'legal' })
  const swapped = numbered.map((event) => (event.index === 7 ? { ...event, value: 2 } : event))
  expect(checkLinearizability(swapped, register)).toMatchObject({ verdict: 'illegal', key: 'y' })
})

test('a search that takes too long says so, and names the keys that it concerns', () => {
  const easy = drawnHistory('[write 1] [read = 1]').map((event) => ({ ...event, key: 'easy' }))
  const hard = legalHistory(SAMPLES[0]!, seededRandom(1), {
    processes: 8,
    operations: 200,
    lost: 0,
    key: 'hard',
  })
  const history = [...easy, ...hard.map((event) => ({ ...event, process: event.process + 1 }))]
  const numbered = history.map((event, index) => ({ ...event, index }))
  expect(checkLinearizability(numbered, register, 100)).toEqual({ verdict: 'undecided', keys: ['hard'] })
  expect(checkLinearizability(numbered, register)).toEqual({ verdict: 'legal' })
})

test('a hundred thousand operations are checked within the usual bound', () => {
  const operations = Math.ceil(100_000 * Math.min(1, effort))
  let value = 0
  const unique = {
    ...SAMPLES[0]!,
    draw: (random: Parameters<(typeof SAMPLES)[0]['draw']>[0]) =>
      pick(random, [
        { f: 'read', argument: null },
        { f: 'write', argument: value++ },
      ]),
  }
  const history: readonly HistoryEvent[] = legalHistory(unique, seededRandom(1), {
    processes: 5,
    operations,
    lost: 0.001,
  })
  expect(checkLinearizability(history, register)).toEqual({ verdict: 'legal' })
})
