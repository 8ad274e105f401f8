// The work of one call only sleeps, so that the number of slots sets the capacity, and the processor does not.
import { setTimeout as sleep } from 'node:timers/promises'

export const WORK_MS = { min: 150, max: 250 }
/** The calls that a service can work on at once. */
export const SLOTS = 4
/** The default size of a `pg.Pool`. */
export const CONNECTIONS = 10

/** Resolves with `id`, by which the caller checks the reply. */
export function work(id) {
  return sleep(WORK_MS.min + Math.random() * (WORK_MS.max - WORK_MS.min), id)
}

/** Holds a connection of the pool during the work. Like most handlers, it ignores the caller's deadline. */
export async function workOnPool(pool, id) {
  const connection = await pool.connect()
  try {
    return await work(id)
  } finally {
    connection.release()
  }
}
