import { execFileSync } from 'node:child_process'
import { mkdtemp, rm, symlink, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type NodeFiles, nodeFiles } from '../../../src/platform/host/disk/index.ts'

describe.skipIf(process.platform === 'win32')(
  'a directory with something other than a regular file in place of one',
  () => {
    it.each(['pipe', 'device', 'folder'] as const)('opens no %s, and waits for none', async (thing) => {
      const { root, files } = await folder()
      await put(thing, join(root, 'identity.json'))
      for (const mode of ['read', 'write'] as const)
        await expect(files.open('identity.json', mode)).rejects.toMatchObject({ code: 'FILE_FAILED' })
    })

    it.each(['pipe', 'device', 'large file'] as const)(
      'is locked although its lock file is a %s',
      async (thing) => {
        const { root, files } = await folder()
        await put(thing, join(root, 'lock.1'))
        const lock = await files.lock('.')
        await lock.release()
      },
    )
  },
)

async function folder(): Promise<{ root: string; files: NodeFiles }> {
  const root = await mkdtemp(join(tmpdir(), 'fenbu-hostile-files-'))
  const files = nodeFiles(root)
  onTestFinished(async () => {
    await files.close()
    await rm(root, { recursive: true, force: true })
  })
  return { root, files }
}

async function put(thing: 'pipe' | 'device' | 'folder' | 'large file', path: string): Promise<void> {
  if (thing === 'pipe') execFileSync('mkfifo', [path])
  else if (thing === 'device') await symlink('/dev/zero', path)
  else if (thing === 'folder') execFileSync('mkdir', [path])
  else {
    await writeFile(path, 'released')
    await truncate(path, 5_000_000_000)
  }
}
