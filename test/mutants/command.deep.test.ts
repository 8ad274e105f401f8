import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { mutants } from './command.ts'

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

test('--id selects by the whole id, and --report lists only the mutants that were caught', () => {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-mutants-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const report = join(directory, 'report.json')
  const caught = 'wrong result'
  const { stdout } = mutants('--self-test', '--id', 'no-op', '--id', caught, '--report', report)
  expect(stdout).toContain('2 mutants, 1 caught')
  expect(JSON.parse(readFileSync(report, 'utf8'))).toEqual({ caught: [caught], problems: [] })
})
