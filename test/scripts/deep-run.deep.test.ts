import { spawnSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ALL, createRepository, FILES, PARTS } from './deep-repository.ts'

it('continues after SIGKILL with the batch that was running, and with its seed', async () => {
  const repository = createRepository()
  const program = `
    import { runDeep } from './scripts/deep/run.js'
    const run = (items) => items.includes('file-10') ? process.kill(process.pid, 'SIGKILL') : { passed: items, failed: [] }
    const allParts = ${JSON.stringify(PARTS)}.map((part) => ({ ...part, run }))
    await runDeep({ root: process.argv[1], allParts, env: {}, log() {}, seed: 7 })`
  const { signal } = spawnSync(process.execPath, ['--input-type=module', '-e', program, repository.root])
  expect(signal).toBe('SIGKILL')
  expect((await repository.run({ status: true })).lines).toContain('never run  rpc: tests')

  const { passed, ran, seeds, lines } = await repository.run()
  expect({ passed, ran }).toEqual({ passed: true, ran: ['file-10', 'file-11', 'mutant'] })
  expect(seeds[0]).toBe(7)
  expect(lines[0]).toBe('== rpc: tests (part 1 of 2, 10 of 12 done, seed 7)')
})

it('runs the other parts after a failure, and then repeats only the failed file, with the same seed', async () => {
  const repository = createRepository()
  expect(await repository.run({ failing: ['file-3'] })).toMatchObject({ passed: false, ran: ALL })
  const { result, failed, seed } = repository.record('rpc').tests
  expect({ result, failed }).toEqual({ result: 'failed', failed: ['file-3'] })
  expect(await repository.run()).toMatchObject({ passed: true, ran: ['file-3'], seeds: [seed] })
})

it.each([
  ['the code has changed', (repository) => repository.write('rpc/source.js', 'repaired')],
  ['only the record is left', ({ root }) => rmSync(join(root, '.fenbu/deep/rpc'), { recursive: true })],
])('repeats a failed part in full, with the same seed, when %s', async (_, change) => {
  const repository = createRepository()
  await repository.run({ failing: ['file-3'], seed: 7 })
  change(repository)
  expect(await repository.run()).toMatchObject({ passed: true, ran: FILES, seeds: [7, 7] })
})

it.each([
  ['a commit', 'rpc/source.js', false],
  ['an uncommitted edit', 'rpc/source.js', true],
  ['an untracked file', 'rpc/new.js', true],
])('after %s, only the pass of that area is outdated', async (_, file, uncommittedChanges) => {
  const repository = createRepository()
  await repository.run()
  repository.write(file, 'changed')
  if (!uncommittedChanges) repository.commit()

  const status = await repository.run({ status: true })
  expect(status.passed).toBe(false)
  expect(status.lines.at(-2)).toMatch(/^outdated +rpc: tests/)

  expect(await repository.run()).toMatchObject({ passed: true, ran: FILES })
  expect(repository.record('rpc').tests).toMatchObject({ commit: repository.head(), uncommittedChanges })
})

it.each([
  ['README.md', []],
  ['bytes/source.js', ['codec', ...FILES]],
  ['runner.js', ['mutant']],
])('after a change of %s, runs the parts that depend on it', async (file, ran) => {
  const repository = createRepository()
  await repository.run()
  repository.write(file, 'changed')
  expect(await repository.run({ areas: ['bytes', 'rpc'] })).toMatchObject({ passed: true, ran })
})

it('leaves the working tree clean, and keeps a pass when the commit is rewritten', async () => {
  const repository = createRepository()
  await repository.run()
  expect(repository.record('rpc').mutants.uncommittedChanges).toBe(false)
  repository.commit('--amend', '--message=Reworded')
  expect(repository.head()).not.toBe(repository.record('rpc').tests.commit)
  expect(await repository.run({ areas: ['rpc'] })).toMatchObject({ passed: true, ran: [] })
})

it.each([{ again: true }, { seed: 7 }])('runs passed parts and files again with %o', async (options) => {
  const repository = createRepository()
  await repository.run({ failing: ['file-3'], seed: 7 })
  expect((await repository.run(options)).ran).toEqual(ALL)
})

it.each([{ FENBU_SEEDS: '0.5' }, { FENBU_SEEDS: 'many' }, { FENBU_SEED: '3' }])(
  'records nothing with %o',
  async (env) => {
    const repository = createRepository()
    const { passed, ran, lines } = await repository.run({ env, failing: ['mutant'] })
    expect({ passed, ran }).toEqual({ passed: false, ran: ALL })
    expect(lines.slice(-3)).toEqual([
      'Parts: 0 passed, 0 outdated, 3 never run, 0 failed',
      expect.stringContaining('This run is not recorded'),
      'Failed in this run: rpc: mutants',
    ])
    expect(await repository.run({ env: { FENBU_SEEDS: '2' } })).toMatchObject({ passed: true, ran: ALL })
    expect((await repository.run({ env, failing: ['mutant'] })).passed).toBe(false)
  },
)

it('stops without a result if the inputs of a part change while it runs', async () => {
  const repository = createRepository()
  const during = () => repository.write('bytes/source.js', 'changed')
  await expect(repository.run({ during })).rejects.toThrow('The inputs of "bytes: tests" changed')
  expect(existsSync(join(repository.root, '.fenbu/deep/bytes.json'))).toBe(false)
})

it('prints the same status at the end of a run and on request', async () => {
  const repository = createRepository()
  await repository.run({ kinds: ['tests'], failing: ['file-3', 'file-11'], seed: 7 })
  const { passed, ran, lines } = await repository.run({ status: true })
  const details = `${repository.head()}, \\S+, \\d+ s, seed 7$`
  expect({ passed, ran }).toEqual({ passed: false, ran: [] })
  expect(lines.map((line) => line.trim())).toEqual([
    expect.stringMatching(`^passed +bytes: tests +${details}`),
    'never run  rpc: mutants',
    expect.stringMatching(`^failed +rpc: tests +${details}`),
    'file-3',
    'file-11',
    'Parts: 1 passed, 0 outdated, 1 never run, 1 failed',
  ])
  const run = await repository.run({ failing: ['file-3'] })
  const status = await repository.run({ status: true })
  expect(run.lines.slice(run.lines.indexOf('== Record') + 1)).toEqual(status.lines)
})

it.each(['', '<<<<<<< HEAD\n{}', '[]', 'null', '{"tests":null}', '{"tests":{"result":"passed"}}'])(
  'names a record that contains %j, before it runs anything',
  async (text) => {
    const repository = createRepository()
    repository.write('.fenbu/deep/rpc.json', text)
    const during = () => expect.unreachable()
    await expect(repository.run({ during, again: true })).rejects.toThrow(
      /rpc\.json is damaged: .*Repair it/s,
    )
  },
)

it('refuses a selection without parts', async () => {
  await expect(createRepository().run({ areas: ['bytes'], kinds: ['mutants'] })).rejects.toThrow(
    'No part matches',
  )
})
