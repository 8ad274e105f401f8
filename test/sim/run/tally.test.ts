import { expect, it } from 'vitest'
import { shortfallsOf } from '../../../sim/simulator/index.ts'

const model = { quota: { eventsPerRun: 2_000, shares: { doubt: 0.5 } } }
const enough = { seeds: 10, events: 20_000, coverage: { doubt: 5, restart: 1 } }

it('runs that just meet their quota fall short of nothing', () => {
  expect(shortfallsOf(model, enough)).toEqual([])
})

it('runs report coverage goals that they reached never or too seldom, and too few events', () => {
  expect(shortfallsOf(model, { seeds: 10, events: 19_999, coverage: { doubt: 4, restart: 0 } })).toEqual([
    'below its quota: 4 of 10 runs have seen "doubt", not 50 %',
    'no run has seen "restart"',
    'below its quota: 1999 events per run, not 2000',
  ])
})
