import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { makeDataFolder } from '../../src/server/directory/data-folder.ts'

it('servers that start together create their folders below a common missing one', async () => {
  const root = mkdtempSync(join(tmpdir(), 'fenbu-folders-'))
  onTestFinished(() => rmSync(root, { recursive: true }))

  // With different depths, one call finds a parent missing that another is about to create.
  const folders = Array.from({ length: 12 }, (_, at) => join(root, ...Array(at + 1).fill('common'), 'data'))
  expect(await Promise.all(folders.map(makeDataFolder))).toEqual(folders.map(() => true))
})
