import { expect, test } from 'vitest'
import { mutants } from './command.ts'

test('a mutant of the source is caught', () => {
  const { status, stdout } = mutants('--json', '2pc: commit without one vote')
  expect(JSON.parse(stdout.trimEnd().split('\n').at(-1)!)).toEqual({ killed: 1, total: 1, survived: [] })
  expect(status).toBe(0)
})
