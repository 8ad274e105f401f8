import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { listParts } from '../../scripts/deep/parts.js'
import { execute, mutantResults, testResults } from '../../scripts/deep/runners.js'
import { readWorkingTree } from '../../scripts/deep/working-tree.js'
import { globSync } from '../../scripts/glob.js'
import { MUTANTS } from '../mutants/index.ts'

it('puts every test file and every mutant into exactly one part', async () => {
  const parts = await listParts()
  const itemsOf = (kind) => parts.flatMap((part) => (part.kind === kind ? part.items : [])).sort()
  expect(itemsOf('tests')).toEqual(globSync('test', (path) => path.endsWith('.test.ts')))
  expect(itemsOf('mutants')).toEqual(MUTANTS.map(({ id }) => id).sort())
})

it('finds the inputs of the parts of this repository', async () => {
  const parts = await listParts()
  const tree = readWorkingTree('.')
  const inputsOf = (area, name) =>
    tree.inputsOf(parts.find((part) => part.area === area && part.name === name))
  const declared = parts.flatMap(({ roots, tools }) => [...roots, ...tools])
  expect([...new Set(declared)].filter((path) => !existsSync(path))).toEqual([])

  for (const name of ['tests', 'simulate raft']) {
    expect(inputsOf('consensus', name)).toContain('src/protocols/consensus/raft/raft.ts')
    expect(inputsOf('consensus', name)).not.toContain('src/nestjs/module.ts')
    expect(inputsOf('consensus', name)).not.toContain('README.md')
  }
  // These are reached through a thread, through the compiled executable, and by enumeration.
  expect(inputsOf('storage', 'tests')).toContain('src/platform/host/disk/disk-thread-main.ts')
  expect(inputsOf('cluster', 'tests')).toContain('src/cli/main.ts')
  expect(inputsOf('docs', 'tests')).toContain('README.md')
})

const BATCH_FAILURE = { passed: [], failed: [expect.stringContaining('in the batch: a, b')] }

describe('a batch of test files', () => {
  const summary = { failures: [], durationsMs: { a: 1, b: 1 }, isComplete: true }
  const onlyA = { passed: ['a'], failed: ['b'] }

  it.each([
    ['no failure', true, {}, { passed: ['a', 'b'], failed: [] }],
    ['a failed test', false, { failures: ['FAILED b > title\n    message'] }, onlyA],
    ['a file that does not load', false, { failures: ['FAILED b\n    message'] }, onlyA],
    ['a skipped test', true, { failures: ['SKIPPED b > title'] }, onlyA],
    ['a file that did not run', true, { durationsMs: { a: 1 } }, onlyA],
    ['an unhandled error', false, { failures: ['FAILED b', 'UNHANDLED ERROR\n    message'] }, BATCH_FAILURE],
    ['a crash of Vitest', false, { failures: ['FAILED b'], isComplete: false }, BATCH_FAILURE],
    ['an unexplained exit code', false, {}, BATCH_FAILURE],
  ])('with %s', (_, succeeded, changes, expected) => {
    expect(testResults(['a', 'b'], succeeded, { ...summary, ...changes })).toEqual(expected)
  })
})

describe('a batch of mutants', () => {
  it.each([
    ['no survivor', true, { caught: ['a', 'b'], problems: [] }, { passed: ['a', 'b'], failed: [] }],
    ['a survivor', false, { caught: ['a'], problems: [] }, { passed: ['a'], failed: ['b'] }],
    ['a failed control run', false, { caught: ['a'], problems: ['CONTROL RUN'] }, BATCH_FAILURE],
    ['no report', false, undefined, BATCH_FAILURE],
  ])('with %s', (_, succeeded, report, expected) => {
    expect(mutantResults(['a', 'b'], succeeded, report)).toEqual(expected)
  })
})

describe('a child process', () => {
  it('passes or fails by its exit code', async () => {
    expect(await execute(['-e', ''])).toBe(true)
    expect(await execute(['-e', 'process.exit(1)'])).toBe(false)
  })

  it.each([
    ['process.kill(process.pid, "SIGKILL")', 'SIGKILL'],
    ['process.exit(130)', 'SIGINT'],
  ])('interrupts the run with %s', async (program, signal) => {
    await expect(execute(['-e', program])).rejects.toThrow(`Interrupted by ${signal}`)
  })

  it('receives the SIGINT of its parent, which stops even if the child then exits with 0', () => {
    const child = `process.on('SIGINT', () => process.exit(0)); process.kill(process.ppid, 'SIGINT'); setTimeout(() => console.log('not forwarded'), 60_000)`
    const parent = `import('./scripts/deep/runners.js').then(({ execute }) => execute(['-e', ${JSON.stringify(child)}]))`
    const { stdout, stderr } = spawnSync(process.execPath, ['-e', parent], { encoding: 'utf8' })
    expect(stdout).toBe('')
    expect(stderr).toContain('Interrupted by SIGINT')
  })
})
