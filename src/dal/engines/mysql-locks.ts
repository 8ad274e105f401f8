import type { ReentrantLock } from './lock-wait.ts'
import type { Session } from './session.ts'

/** The name that Kysely's `MysqlAdapter` locks. */
export const KYSELY_LOCK = `'ea586330-2c93-47c8-908d-981d9d270f9d'`

/** `name` is an SQL expression. */
export function namedLock(session: Session, name: string): ReentrantLock {
  return {
    tryAcquire: async () => (await session.scalar(`select get_lock(${name}, 0)`)) === '1',
    release: () => session.scalar(`select release_lock(${name})`),

    async findHolder() {
      const id = Number(await session.scalar(`select is_used_lock(${name})`))
      if (!id) return undefined

      // Without the privilege PROCESS, an account sees only its own sessions.
      const client = await session.scalar(
        `select concat(' of ', user, ' from ', host) from information_schema.processlist where id = ${id}`,
      )
      return { description: `connection ${id}${client ?? ''}`, endSql: `kill ${id}` }
    },
  }
}
