// What the application has declared about its pools, before fenbu uses them.
import { invalidOption, optionError } from '../../platform/base/index.ts'
import { identityOf } from '../../platform/frameworks/index.ts'
import { hidesPool } from '../clients/internal.ts'
import { driverPoolOf } from './pool-settings.ts'

/** By client, and by the driver's pool: the declared reserve, or undefined if it is in use without one. */
const declaredReserves = new WeakMap<object, number | undefined>()
/** By client: its declared size, or undefined if it is in use without one. */
const declaredSizes = new WeakMap<object, number | undefined>()

/**
 * Declares the number of connections of a client that hides its pool: Kysely, Prisma, or Drizzle on `postgres-js`. Without
 * it, fenbu measures the size by taking connections while transactions wait. Call it before passing that same client to
 * `connect`, `openInbox` or `openWorkflows`. Too small: fewer transactions run at once. Too large: nested work can deadlock.
 *
 * Fails with `OPTION_INVALID` for any other client, or one that already has another size.
 */
export function declarePoolSize(client: object, size: number): void {
  const where = 'declarePoolSize'
  if (!hidesPool(client))
    throw optionError(
      'OPTION_INVALID',
      `${where}: the client is not one of Kysely, Prisma, or Drizzle on postgres-js; fenbu reads the size of other pools itself`,
    )
  if (!Number.isSafeInteger(size) || size < 1)
    throw invalidOption(where, 'size', size, 'a whole number from 1')

  const key = identityOf(client)
  if (declaredSizes.has(key) && declaredSizes.get(key) !== size)
    throw optionError(
      'OPTION_INVALID',
      `${where}: the client is already in use, or has another declared size; call it once, before connect(), openInbox() and openWorkflows()`,
    )
  declaredSizes.set(key, size)
}

/** The size that was declared for a client that fenbu now starts to use. Later declarations are refused. */
export function useDeclaredSize(client: object): number | undefined {
  const size = declaredSizes.get(identityOf(client))
  declaredSizes.set(identityOf(client), size)
  return size
}

/** Records the arguments of `declarePoolReserve`, which has checked them. */
export function recordReserve(client: object, reserve: number): void {
  const keys = [client, driverPoolOf(client)].map(identityOf)
  if (keys.some((key) => declaredReserves.has(key) && declaredReserves.get(key) !== reserve)) {
    const text =
      'declarePoolReserve: the client is already in use, or has another declared reserve; call it once, before connect(), openInbox() and openWorkflows()'
    throw optionError('OPTION_INVALID', text)
  }
  for (const key of keys) declaredReserves.set(key, reserve)
}

/** The reserve that was declared for a client or for its pool. It now holds for both, and can no longer change. */
export function useDeclaredReserve(client: object, pool: object): number | undefined {
  const keys = [client, pool].map(identityOf)
  const [reserve, other] = new Set(keys.flatMap((key) => declaredReserves.get(key) ?? []))
  if (other !== undefined) {
    const text = `declarePoolReserve: two clients share a pool, and have the reserves ${reserve} and ${other}; declare it once`
    throw optionError('OPTION_INVALID', text)
  }
  for (const key of keys) declaredReserves.set(key, reserve)
  return reserve
}
