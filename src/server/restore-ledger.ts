import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { nodeFiles } from '../host/disk/index.ts'
import { serverError } from './errors.ts'

const NOTE = /^epoch-(\d+)$/

/**
 * Lets one restore at a time begin behind all that the folder has a note of, and notes durably the epoch which that one
 * gives back. A note is the name of an empty file, so none is ever half written. Fails with `FILE_…`, and with
 * `SERVER_LEDGER_DIFFERS` unless `isNew` is true of it: a misspelled folder would know of no restore.
 */
export async function withLedger(
  folder: string,
  isNew: boolean,
  restore: (lastEpoch: number) => Promise<number>,
): Promise<void> {
  if (!isNew && !existsSync(folder)) throw differs(folder, isNew)
  const files = nodeFiles(resolve(folder))
  try {
    await files.makeFolder('.')
    const lock = await files.lock('.')
    try {
      const noted = (await files.list('.')).map((name) => Number(NOTE.exec(name)?.[1] ?? 0))
      const lastEpoch = Math.max(0, ...noted)
      if (isNew !== (lastEpoch === 0)) throw differs(folder, isNew)
      const note = await files.open(`epoch-${await restore(lastEpoch)}`, 'create')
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

function differs(folder: string, isSaidNew: boolean): Error {
  const text = isSaidNew
    ? 'has notes of earlier restores: leave out --new-ledger (newLedger)'
    : 'has no note of a restore: name the ledger of the earlier ones, or add --new-ledger (newLedger) if there was none'
  return serverError('SERVER_LEDGER_DIFFERS', `${resolve(folder)} ${text}`)
}
