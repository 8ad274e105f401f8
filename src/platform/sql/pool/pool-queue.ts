// The queue in which callers wait for a connection of a driver's pool. No pool has priorities, so this reads one private list of
// each library. Where that is missing, as in Prisma and Kysely, callers keep their order.
import { identityOf } from '../../frameworks/index.ts'
import { type Method, replaceMethod } from '../../orm/internal.ts'
import { type Context, currentContext, inContext } from './context.ts'
import { driverPoolOf } from './pool-settings.ts'

/** An array, or the `Denque` of `mysql2`. */
interface Waiters {
  readonly length: number
  pop(): unknown
  /** Only `Denque` has it. */
  peekFront?(): unknown
  readonly 0?: unknown
  unshift(waiter: unknown): unknown
}

interface Queue {
  /** The method that appends a waiter to the list before it returns. */
  readonly join: Method
  /** Sequelize replaces its list. */
  waiters(): Waiters
}

interface UrgentContext extends Context {
  /** Its `isWorking` ends with the work, unlike the async context, in which a pool also calls the callbacks of other waiters. */
  readonly urgent?: { readonly isWorking: boolean }
}

/** The list and the method of `pg`, `mysql2`, Knex and Sequelize. */
const LIBRARIES = [
  ['_pendingQueue', 'connect'],
  ['_connectionQueue', 'getConnection'],
  ['pendingAcquires', 'acquire'],
  ['_pendingAcquires', 'acquire'],
] as const

/** By pool, while it has urgent work. */
const replaced = new WeakMap<object, { users: number; restore(): void }>()

/** `checkout` is that of the client's adapter. False if its queue cannot be read. */
export function hasWaiters(checkout: Method | undefined): boolean {
  return (queueOf(checkout)?.waiters().length ?? 0) > 0
}

/** Runs work whose requests for a connection go before all others that wait. It opens and reserves no connection. */
export async function atHeadOfQueue<Result>(
  checkout: Method | undefined,
  work: () => Promise<Result>,
): Promise<Result> {
  const queue = queueOf(checkout)
  if (queue === undefined) return work()

  const pool = identityOf(queue.join[0])
  const entry = replaced.get(pool) ?? { users: 0, restore: preferUrgentWork(queue) }
  replaced.set(pool, entry)
  entry.users++

  const urgent = { isWorking: true }
  const context: UrgentContext = { ...currentContext(), urgent }
  try {
    return await inContext(context, work)
  } finally {
    urgent.isWorking = false
    if (--entry.users === 0) {
      replaced.delete(pool)
      entry.restore()
    }
  }
}

function preferUrgentWork({ join, waiters }: Queue): () => void {
  return replaceMethod(join, (values, original) => {
    const before = waiters().length
    const result = original(...values)

    const { urgent }: UrgentContext = currentContext()
    if (urgent?.isWorking && waiters().length > before) waiters().unshift(waiters().pop())
    return result
  })
}

function queueOf(checkout: Method | undefined): Queue | undefined {
  if (checkout === undefined) return undefined

  // With replicas, Sequelize has one pool for reads and one for writes.
  const found: object & { readonly write?: object } = driverPoolOf(checkout[0])
  const pool = found.write ?? found
  for (const [list, method] of LIBRARIES) {
    const waiters = (): Waiters => Reflect.get(pool, list)
    if (typeof waiters()?.unshift === 'function') return { join: [pool, method], waiters }
  }
  return undefined
}
