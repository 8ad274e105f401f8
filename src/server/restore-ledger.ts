import { resolve } from 'node:path'
import { nodeFiles } from '../host/disk/index.ts'

const NOTE = /^epoch-(\d+)$/

/**
 * Lets one restore at a time begin behind all that the folder has a note of, and notes durably the epoch which that one
 * gives back. A note is the name of an empty file, so none is ever half written. Fails with `FILE_…`.
 */
export async function withLedger(
  folder: string,
  restore: (lastEpoch: number) => Promise<number>,
): Promise<void> {
  const files = nodeFiles(resolve(folder))
  try {
    await files.makeFolder('.')
    const lock = await files.lock('.')
    try {
      const noted = (await files.list('.')).map((name) => Number(NOTE.exec(name)?.[1] ?? 0))
      const note = await files.open(`epoch-${await restore(Math.max(0, ...noted))}`, 'create')
      await note.datasync()
      await note.close()
      await files.syncFolder('.')
    } finally {
      await lock.release()
    }
  } finally {
    await files.close()
  }
}
