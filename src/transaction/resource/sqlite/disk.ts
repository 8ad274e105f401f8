import { shownError } from '../../../platform/base/index.ts'
import { classifySqlError } from '../../../sql/connection/index.ts'
import { txError } from '../../../sql/internal.ts'

/** Translates the drivers' errors for a full or failing disk, which differ and do not name the file. */
export function onDisk<Result>(path: string, action: () => Result): Result {
  try {
    return action()
  } catch (cause) {
    const kind = classifySqlError('sqlite', cause)
    if (kind === 'disk-full')
      throw txError('TX_DISK_FULL', `the disk of ${path} is full: free some space`, { cause })
    throw kind === 'io-error' || kind === 'corrupt' ? fileFailed(path, shownError(cause), cause) : cause
  }
}

export function fileFailed(path: string, why: string, cause?: unknown): Error {
  const text = `${path} can no longer be written durably (${why}): restore the file, restart the process, and run fenbu tx list`
  return txError('TX_FILE_FAILED', text, { cause })
}
