import { expect, it } from 'vitest'
import { MUTANTS } from './index.ts'
import { problemsOf } from './plugin.ts'

it('every mutant matches the source once, and names test files that exist', () => {
  expect(problemsOf(MUTANTS)).toEqual([])
})
