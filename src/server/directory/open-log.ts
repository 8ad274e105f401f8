import type { World } from '../../platform/base/index.ts'
import { log } from '../../platform/telemetry/index.ts'
import { serverError } from '../errors.ts'
import type { ResolvedServerOptions } from '../options.ts'
import { WriteAheadLog } from '../storage/internal.ts'
import type { DataFolder } from './data-folder.ts'

/** Folder of the log, below the data folder. */
export const LOG_FOLDER = 'log'

/** Opens the server's log. A folder with an identity must have one: creating a new log would lose all data silently. */
export async function openServerLog(
  world: World,
  folder: DataFolder,
  { minFreeBytes, maxLogBytes }: Partial<Pick<ResolvedServerOptions, 'minFreeBytes' | 'maxLogBytes'>> = {},
): Promise<WriteAheadLog> {
  const hasData = !folder.isNew || folder.identity.restoreId !== undefined
  if (hasData && !(await WriteAheadLog.isIn(world.files, LOG_FOLDER)))
    throw serverError(
      'SERVER_DATA_INCOMPLETE',
      `${folder.path} belongs to server ${folder.identity.nodeId} and has no ${LOG_FOLDER}; restore it from a backup, or use an empty folder`,
    )
  const startedMs = world.clock.monotonicMs()
  const wal = await WriteAheadLog.open(world, LOG_FOLDER, {
    ...(minFreeBytes !== undefined && { minFreeBytes }),
    ...(maxLogBytes !== undefined && { maxLogBytes }),
  })
  const durationMs = Math.round(world.clock.monotonicMs() - startedMs)
  if (hasData) log('server.recovered', { data: folder.path, liveBytes: wal.status().liveBytes, durationMs })
  return wal
}
