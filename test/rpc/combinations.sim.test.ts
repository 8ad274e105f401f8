import { describe, expect, it } from 'vitest'
import { effort, firstSeed } from '../effort.ts'
import { violationsOf } from './combinations/checker.ts'
import { OPTIONS, pairsOf, planOf } from './combinations/plan.ts'
import { simulate } from './combinations/simulation.ts'

/** The gate needs only enough seeds for every pair. `FENBU_SEEDS=1` runs 1 000. */
const SEEDS = effort < 1 ? 80 : 1_000 * effort

it('every pair of the options of a call gives true results and outcomes, under faults', async () => {
  const uncovered = new Set(pairsOf(OPTIONS))
  const ends = new Set<string>()

  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const plan = planOf(seed)
    const history = await simulate(plan)
    expect(violationsOf(plan, history), `FENBU_SEED=${seed}: ${[...plan.options].join(', ')}`).toEqual([])

    for (const pair of pairsOf(plan.options)) uncovered.delete(pair)
    for (const { call, value, error } of history.results) {
      const isReplay = value?.startsWith('run') && !history.runs.some(({ id }) => id === call.id)
      ends.add(error === undefined ? (isReplay ? 'replay' : 'value') : `${error.code} ${error.outcome}`)
    }
  }

  expect([...uncovered]).toEqual([])
  // Without these, the options and faults would be set but never take effect.
  expect([...ends]).toEqual(
    expect.arrayContaining([
      'value',
      'replay',
      'SHOP_DECLINED not-executed',
      'SHOP_DECLINED unknown',
      'GOVERNANCE_LIMITED not-executed',
      'GOVERNANCE_LIMITED unknown',
      'GOVERNANCE_BREAKER_OPEN not-executed',
      'RPC_CONNECTION_LOST unknown',
      'RPC_DEADLINE_EXCEEDED unknown',
      'RPC_INTERNAL unknown',
    ]),
  )
})

describe('the checker of combinations', () => {
  const call = { id: 0, user: 'ann', order: 1 }
  const run = {
    number: 0,
    id: 0,
    user: 'ann',
    order: 1,
    store: 's',
    call: {},
    hasEffect: true,
    rows: [1, 2, 3],
  }
  const again = { ...run, number: 1, id: 1, call: {} }
  const refusal = Object.assign(new Error(), { name: 'FenbuError', code: 'X', outcome: 'not-executed' })

  it.each([
    ['as not-executed', { error: refusal }, [run]],
    ['rolled back', { value: 'run 0' }, [{ ...run, hasEffect: false }]],
    ['belongs to call', { value: 'run 0' }, [{ ...run, user: 'bob' }]],
    ['instead of', { value: 'run 0 <provider>' }, [run]],
    ['whole upload', { value: 'run 0' }, [{ ...run, rows: [] }]],
    ['under one key', { value: 'run 0' }, [run, again]],
  ])('reports a history with "%s"', (text, result, runs) => {
    const history = { results: [{ call, ...result }], runs, inFlight: 0 }
    expect(violationsOf({ options: new Set(['key']), calls: [call] }, history)).toEqual([
      expect.stringContaining(text),
    ])
  })
})
