import { spawnSync } from 'node:child_process'
import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { compactJson, JSON_BYTES_MAX, parseJsonText, readInput } from '../../../src/platform/config/index.ts'
import { firstSeed } from '../../effort.ts'
import { EXIT, fenbu } from '../../tools/cli/command-line.ts'

it('stops reading an endless stream at the limit', async () => {
  let parts = 0
  async function* endless() {
    for (;;) {
      parts++
      yield new Uint8Array(2 ** 18)
    }
  }
  await expect(readInput(endless(), 2 ** 20)).rejects.toThrow('the input exceeds the limit of 1 MiB')
  expect(parts).toBe(5)
})

it.each([
  ['user', 'list', '--users'],
  ['doctor', '--config'],
  ['rules', 'set', '--url', 'fenbu://127.0.0.1:1'],
])('refuses too large a file of fenbu %s before reading it', async (...command) => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-input-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, 'sparse.json')
  await writeFile(file, '')
  await truncate(file, 2 ** 28 + 1)
  expect(await fenbu(...command, file)).toMatchObject({
    exitCode: EXIT.USAGE,
    stderr: expect.stringContaining('the file exceeds the limit of 256 MiB'),
  })
})

it('limits the content of JSON before parsing it, and does not count white space and comments', async () => {
  const text = (length) => `  /* note */ "${'a'.repeat(length)}"  `
  expect(compactJson(Buffer.from(text(JSON_BYTES_MAX - 2))).bytes.length).toBe(JSON_BYTES_MAX)
  await expect(parseJsonText(Buffer.from(`${text(JSON_BYTES_MAX - 2)}?`))).rejects.toThrow('limit of 32 MiB')
})

it('refuses more values than a small heap can load, instead of crashing', () => {
  const input = `[${'{"a":{}},'.repeat(1_000_000)}0]`
  const program = `
    const { parseJsonText, readInput } = await import('./dist/platform/config/index.js')
    await parseJsonText(await readInput(process.stdin)).catch((error) => console.log(error.message))`
  const args = ['--max-old-space-size=32', '--input-type=module', '--eval', program]
  expect(spawnSync(process.execPath, args, { input, encoding: 'utf8' }).stdout).toContain(
    'its 1000001 values exceed the limit',
  )
})

it('reads any text as the syntax tree does', async () => {
  const tokens = String.raw`[ ] [ ] { } , , : 1 2 - tr ue "a" "a": "\"/*" "\\" / // /* */ \u0041`.split(' ')
  const texts = fc.array(fc.constantFrom(...tokens, ' ', '\n', '\r'), { maxLength: 6 })
  const outcome = (text) => parseJsonText(Buffer.from(text)).catch((error) => error.name)
  await fc.assert(
    fc.asyncProperty(texts, async (parts) => {
      const rest = `"value":[${parts.join('')}]}`
      // A repeated key needs the tree.
      expect(await outcome(`{"key":0,${rest}`)).toEqual(await outcome(`{"key":0,"key":0,${rest}`))
    }),
    { seed: firstSeed, numRuns: 3_000 },
  )
})
