import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Files } from '../../platform/base/index.ts'
import { nodeFiles } from '../../platform/host/disk/index.ts'
import { serverError } from '../errors.ts'

const NOTE = /^epoch-(\d+)$/

/**
 * Locks the ledger, runs `restore` with the highest recorded epoch, and durably records the epoch that it returns. Each
 * record is the name of an empty file, so it cannot be torn. Fails with `FILE_…`, or with `SERVER_LEDGER_DIFFERS` if
 * `isNew` is wrong, which catches a misspelled path.
 */
export async function withLedger(
  folder: string,
  isNew: boolean,
  restore: (lastEpoch: number, ledger: Files) => Promise<number>,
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
      const note = await files.open(`epoch-${await restore(lastEpoch, files)}`, 'create')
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
    ? 'records earlier restores: omit --new-ledger (newLedger)'
    : 'records no restore: pass the ledger of the earlier restores, or add --new-ledger (newLedger) if this is the first'
  return serverError('SERVER_LEDGER_DIFFERS', `${resolve(folder)} ${text}`)
}
