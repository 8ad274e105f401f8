import { cp, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { nodeFiles } from '../../../src/platform/host/disk/index.ts'
import { RemovalNotices } from '../../../src/server/data-sets/removal-notices.ts'
import { AP_STREAM } from '../../../src/server/data-sets/streams.ts'

const FIXTURE = 'test/server/data-sets/fixtures/removal-notices-1'
const MEMBER = '00112233aabbccdd'

it('a notice of removal is read, withdrawn and written in format 1', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-notices-'))
  await cp(FIXTURE, folder, { recursive: true })
  const files = nodeFiles(folder)
  onTestFinished(async () => {
    await files.close()
    await rm(folder, { recursive: true })
  })
  const contentOf = async (root) => {
    const names = await readdir(join(root, 'data-ap'))
    return await Promise.all(names.map(async (name) => [name, await readFile(join(root, 'data-ap', name))]))
  }
  const stored = await RemovalNotices.open(files, AP_STREAM)
  expect(stored.has(MEMBER)).toBe(true)
  stored.withdraw(MEMBER)
  await stored.close()
  expect(await contentOf(folder)).toEqual([])
  const empty = await RemovalNotices.open(files, AP_STREAM)
  empty.record([MEMBER])
  await empty.close()
  expect(await contentOf(folder)).toEqual(await contentOf(FIXTURE))
})
