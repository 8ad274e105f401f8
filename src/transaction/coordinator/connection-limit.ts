import type { ResourceManager } from '../resource/resource-manager.ts'

/** The same database with at most `limit` open sessions, so that recovery leaves connections for the application. */
export function withConnectionLimit(database: ResourceManager, limit: number): ResourceManager {
  const waiting: (() => void)[] = []
  let inUse = 0
  const giveBack = (): void => {
    const next = waiting.shift()
    if (next) next()
    else inUse--
  }
  return {
    ...database,
    async open() {
      if (inUse < limit) inUse++
      else await new Promise<void>((resolve) => waiting.push(resolve))
      try {
        const { handle, lend, query, release } = await database.open()
        return {
          handle,
          lend,
          query,
          release(isLost) {
            release(isLost)
            giveBack()
          },
        }
      } catch (error) {
        giveBack()
        throw error
      }
    },
  }
}
