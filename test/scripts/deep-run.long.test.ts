import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { ALL, createRepository } from './deep-repository.ts'

it('records the commit, date, duration, seed and result of a part, and does not run it again', async () => {
  const repository = createRepository()
  expect(await repository.run({ seed: 7 })).toMatchObject({ passed: true, ran: ALL, seeds: [7, 7, 7, 7] })
  expect(repository.record('bytes')).toEqual({
    tests: {
      result: 'passed',
      commit: repository.head(),
      uncommittedChanges: false,
      codeHash: expect.stringMatching(/^[0-9a-f]{16}$/),
      date: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/),
      seconds: expect.any(Number),
      seed: 7,
      failed: [],
    },
  })
  expect(Object.keys(repository.record('rpc'))).toEqual(['mutants', 'tests'])
  expect(await repository.run()).toMatchObject({ passed: true, ran: [] })
})

it('npm run test:deep -- --status lists the selected parts of this repository', () => {
  const args = ['scripts/test-deep.js', 'id', '--only', 'tests', '--only', 'mutants', '--status']
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  expect(stderr).toBe('')
  expect(stdout.match(/\bid: \w+/g)?.sort()).toEqual(['id: mutants', 'id: tests'])
  expect(stdout).toMatch(/^Parts: \d passed/m)
})
