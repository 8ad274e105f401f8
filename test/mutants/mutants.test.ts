import { expect, it } from 'vitest'
import { MUTANTS } from './index.ts'
import { problemsOf } from './plugin.ts'

it('has a place in the source for every mutant, and the tests that must notice it', () => {
  expect(problemsOf(MUTANTS)).toEqual([])
})
