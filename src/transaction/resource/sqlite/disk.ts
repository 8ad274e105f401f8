import { shownError } from '../../../base/index.ts'
import { isSqliteBroken, isSqliteFull } from '../../../engines/index.ts'
import { txError } from '../../errors.ts'

/** Each driver has words of its own for a disk that is full or fails, and none of them names the file. */
export function onDisk<Result>(path: string, action: () => Result): Result {
  try {
    return action()
  } catch (cause) {
    if (isSqliteFull(cause))
      throw txError('TX_DISK_FULL', `there is no room for ${path}: make some on its disk`, { cause })
    throw isSqliteBroken(cause) ? fileFailed(path, shownError(cause), cause) : cause
  }
}

export function fileFailed(path: string, why: string, cause?: unknown): Error {
  const text = `${path} keeps nothing any more (${why}): see to the file, start again, and run fenbu tx list`
  return txError('TX_FILE_FAILED', text, { cause })
}
