import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const mutants = (...args) =>
  spawnSync(process.execPath, ['scripts/mutants.js', ...args], { encoding: 'utf8' })

test.each([
  ['--help', 0],
  ['--jsn', 2],
])('npm run mutants -- %s prints the usage', (option, status) => {
  const ended = mutants(option)
  expect(`${ended.stdout}${ended.stderr}`).toContain('npm run mutants -- [options] [WORDS]')
  expect(ended.status).toBe(status)
})

test('a no-op mutant survives, and a timeout catches only a mutant that declares a hang', () => {
  const { status, stdout } = mutants('--json', '--self-test')
  expect(JSON.parse(stdout.trimEnd().split('\n').at(-1)!)).toEqual({
    killed: 2,
    total: 7,
    survived: [
      'no-op',
      'no-op that declares a hang',
      'undeclared hang',
      'undeclared poll timeout',
      'undeclared wait timeout',
    ],
  })
  expect(status).toBe(1)
})

test('a mutant of the source is caught', () => {
  const { status, stdout } = mutants('--json', '2pc: commit without one vote')
  expect(JSON.parse(stdout.trimEnd().split('\n').at(-1)!)).toEqual({ killed: 1, total: 1, survived: [] })
  expect(status).toBe(0)
})
