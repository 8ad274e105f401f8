import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { FileWatch } from '../../../src/tools/cli/server/file-watch.ts'

function newFolder() {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-watch-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return (name) => join(folder, name)
}

/** A watch of files that are valid if their content is the same. `polls` runs that many polls, and returns their events. */
async function watching(paths, check = () => undefined) {
  const events = []
  let scheduled = resolvers()
  let nowMs = 0
  const after = (ms, action) => {
    // The longer timer is the deadline of a check.
    if (ms <= 1_000) scheduled.resolve(action)
    return { cancel() {} }
  }
  const world = { clock: { monotonicMs: () => nowMs }, timers: { after }, random: { uint32: () => 0 } }
  const watch = await FileWatch.start(world, {
    paths,
    async load() {
      check()
      const [first, ...others] = paths.map((path) => readFileSync(path, 'utf8'))
      if (others.some((other) => other !== first)) throw new Error('mismatch')
      events.push(`loaded ${first}`)
    },
    rejected: (error) => events.push(`rejected: ${error.code ?? error.message}`),
  })
  onTestFinished(() => watch.stop())
  return async function polls(count) {
    for (let poll = 0; poll < count; poll++) {
      const action = await scheduled.promise
      scheduled = resolvers()
      nowMs += 1_000
      action()
      await scheduled.promise
    }
    return events.splice(0)
  }
}

function resolvers() {
  let resolve = (_) => undefined
  const promise = new Promise((given) => {
    resolve = given
  })
  return { promise, resolve }
}

it('loads files once after the swap of a symbolic link, also with the same size', async () => {
  const at = newFolder()
  const mount = (version) => {
    mkdirSync(at(version))
    for (const name of ['crt', 'key']) writeFileSync(at(`${version}/${name}`), version)
    symlinkSync(version, at('..data_tmp'))
    renameSync(at('..data_tmp'), at('..data'))
  }
  mount('v1')
  for (const name of ['crt', 'key']) symlinkSync(`..data/${name}`, at(name))
  const polls = await watching([at('crt'), at('key')])
  expect(await polls(3)).toEqual([])

  mount('v2')
  expect(await polls(5)).toEqual(['loaded v2'])
  mount('v3')
  expect(await polls(5)).toEqual(['loaded v3'])
})

it('waits until files that are rewritten in place have settled, and reports each invalid state once', async () => {
  const at = newFolder()
  for (const name of ['crt', 'key']) writeFileSync(at(name), '1')
  const polls = await watching([at('crt'), at('key')])

  writeFileSync(at('crt'), '22')
  expect(await polls(1)).toEqual([])
  writeFileSync(at('key'), '22')
  expect(await polls(3)).toEqual(['loaded 22'])

  writeFileSync(at('crt'), '333')
  expect(await polls(5)).toEqual(['rejected: mismatch'])
  rmSync(at('key'))
  expect(await polls(5)).toEqual(['rejected: ENOENT'])
  writeFileSync(at('key'), '333')
  expect(await polls(2)).toEqual(['loaded 333'])
})

it('loads rejected files without a further change once they are valid', async () => {
  const at = newFolder()
  let isValid = false
  const polls = await watching([at('crt')], () => {
    if (!isValid) throw new Error('not valid yet')
  })
  writeFileSync(at('crt'), '1')
  expect(await polls(3)).toEqual(['rejected: not valid yet'])
  isValid = true
  expect(await polls(3)).toEqual(['loaded 1'])
})

it('does not read a pipe again', async () => {
  const at = newFolder()
  execFileSync('mkfifo', [at('key')])
  const polls = await watching([at('crt'), at('key')], () => {
    throw new Error('read')
  })
  writeFileSync(at('crt'), '1')
  expect(await polls(3)).toEqual([])
})
