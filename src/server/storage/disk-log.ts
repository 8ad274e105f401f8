import type { AsyncClosable } from '../../platform/base/index.ts'
import { nodeFiles } from '../../platform/host/disk/index.ts'
import { nodeRandom, nodeTimers } from '../../platform/host/index.ts'
import type { WriteAheadLogOptions } from './options.ts'
import { WriteAheadLog } from './write-ahead-log.ts'

/** A log on a real disk, with the threads that write it. */
export interface DiskLog extends AsyncClosable {
  readonly log: WriteAheadLog
}

/**
 * Opens the log in the local directory `folder`, which is created if needed. Rejects with a `STORAGE_…` or `FILE_…`
 * error.
 */
export async function openDiskLog(folder: string, options: WriteAheadLogOptions = {}): Promise<DiskLog> {
  const files = nodeFiles(folder)
  try {
    const log = await WriteAheadLog.open({ files, timers: nodeTimers, random: nodeRandom }, '.', options)
    const close = async (): Promise<void> => {
      try {
        await log.close()
      } finally {
        await files.close()
      }
    }
    return { log, close, [Symbol.asyncDispose]: close }
  } catch (error) {
    await files.close()
    throw error
  }
}
