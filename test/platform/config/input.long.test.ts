import { spawnSync } from 'node:child_process'
import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { parseJsonText, readInput } from '../../../src/platform/config/index.ts'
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

it.each([
  ['bytes', `"${'a'.repeat(4 * 2 ** 20)}"`, 'limit of 4194304 bytes; raise the heap'],
  ['values', `[${'{},'.repeat(1_000_000)}0]`, 'limit of 131072 values; raise the heap'],
])('refuses more %s than a small heap allows, instead of crashing', (_, input, refusal) => {
  const program = `
    const { parseJsonText, readInput } = await import('./dist/platform/config/index.js')
    await parseJsonText(await readInput(process.stdin)).catch((error) => console.log(error.message))`
  const args = ['--max-old-space-size=32', '--input-type=module', '--eval', program]
  expect(spawnSync(process.execPath, args, { input, encoding: 'utf8' }).stdout).toContain(refusal)
})

it('accepts the texts that JSON.parse accepts, and quotes no other', async () => {
  const tokens = String.raw`[ ] [ ] { } 1, :1 0 2 - . e tr ue "a" "a": "\"/*" "\\" " \u0041`.split(' ')
  const texts = fc.array(fc.constantFrom(...tokens, ' ', '\n', '\r'), { maxLength: 6 })
  await fc.assert(
    fc.asyncProperty(texts, async (parts) => {
      const text = `[${parts.join('')} 0]`
      const [plain, ours] = await Promise.allSettled([
        (async () => JSON.parse(text))(),
        parseJsonText(Buffer.from(text)),
      ])
      if (plain.status === 'fulfilled') expect(ours).toEqual(plain)
      else if (!/,\s*[\]}]|\/\*/.test(text)) expect(ours.reason.message).toMatch(/^line \d+, column \d+: /)
    }),
    { seed: firstSeed, numRuns: 3_000 },
  )
})
