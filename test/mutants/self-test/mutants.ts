import type { Mutant } from '../mutant.ts'

const base = {
  file: 'test/mutants/self-test/subject.ts',
  find: 'value * 2',
  why: 'It is part of the self-test.',
  tests: ['test/mutants/self-test/subject.fixture.ts'],
  title: 'asserts',
}
const HANG = 'new Promise(() => value)'

/** Mutants with known verdicts, for `npm run mutants -- --self-test`. */
export const SELF_TEST_MUTANTS: readonly Mutant[] = [
  { ...base, id: 'wrong result', replace: 'value * 3' },
  { ...base, id: 'no-op', replace: '2 * value' },
  { ...base, id: 'no-op that declares a hang', replace: '2 * value', hangs: true },
  { ...base, id: 'declared hang', replace: HANG, hangs: true },
  { ...base, id: 'undeclared hang', replace: HANG },
  { ...base, id: 'undeclared poll timeout', replace: 'value * 3', title: 'polls' },
  { ...base, id: 'undeclared wait timeout', replace: 'value * 3', title: 'waits' },
]
