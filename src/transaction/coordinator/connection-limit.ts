import { Semaphore, type Timers } from '../../platform/base/index.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'

/** The same database with at most `limit` open sessions, so that recovery leaves connections for the application. */
export function withConnectionLimit(
  database: ResourceManager,
  limit: number,
  timers: Timers,
): ResourceManager {
  const permits = new Semaphore(timers, limit)
  return {
    ...database,
    async open() {
      await permits.acquire(Number.POSITIVE_INFINITY)
      try {
        const { handle, lend, query, release } = await database.open()
        return {
          handle,
          lend,
          query,
          release(isLost) {
            release(isLost)
            permits.release()
          },
        }
      } catch (error) {
        permits.release()
        throw error
      }
    },
  }
}
