import { type FencedLease, fenced } from 'fenbu/lock'
import { SESSION_MS } from '../child/connect-shop.ts'
import { urlOf } from '../child/role.ts'
import { Orders } from '../domain/orders.ts'
import { ORDER_TIMEOUT_MS, type OrderService, type StockService } from '../domain/services.ts'
import { crashAtRandom, NO_CHAOS } from '../load/crash-points.ts'
import { MODE_NAMES } from '../modes/mode.ts'
import { MODES } from '../modes/modes.ts'
import { CONNECTIONS_MAX } from '../stores/database.ts'
import type { RoleContext, RunningRole } from './role-context.ts'

/**
 * Calls beyond the size of the pool wait here, and not for a connection. A call that is admitted has half of its
 * timeout left. With a longer wait, an overloaded provider would start each call too late to finish it. The
 * queue holds the orders that one gateway admits. Further calls are refused at once, in time for a retry.
 */
const BULKHEAD = { maxConcurrent: CONNECTIONS_MAX, maxQueued: 64, maxWaitMs: ORDER_TIMEOUT_MS / 2 }

/**
 * Duration of the worker id reservation, in ms. Order numbers survive a coordinator outage this long, and a killed
 * provider occupies one of the 1,024 worker ids this long.
 */
const RESERVE_MS = 300_000

/** Provides `OrderService`. */
export async function provideOrders(roleContext: RoleContext): Promise<RunningRole> {
  const { options, folder, app, topics, traces } = roleContext
  const share = options.share('chaos-share')
  const stores = await roleContext.stores()
  traces.follow('stock')
  // These methods run behind the sub-transaction barrier, which makes them idempotent.
  const stock = app.service<StockService>('stock', {
    idempotent: ['take', 'putBack', 'reserve', 'confirm', 'release'],
  })
  const lock = async (item: string, signal: AbortSignal): Promise<FencedLease> =>
    fenced(await app.lock(`item/${item}`, { ttlMs: SESSION_MS, signal }))
  const orders = new Orders({
    store: stores.orders,
    selling: await MODES[options.oneOf('mode', MODE_NAMES)].sell(stores, topics, stock),
    topics,
    numbers: await app.ids('order', { form: 'decimal', reserveMs: RESERVE_MS }),
    lock: options.text('lock', 'false') === 'true' ? lock : undefined,
    chaos:
      share === 0 ? NO_CHAOS : crashAtRandom(options.number('chaos-seed', 0), share, folder.crashMarkers),
    eachMs: options.number('each-ms', 0),
  })
  const provided = await app.provide<OrderService>('order', orders, {
    version: '1.0.0',
    methods: ['buy', 'pay', 'find', 'busiest'],
    metadata: { name: options.name, pid: String(process.pid) },
    // The database deduplicates by request id, and a retry after a failure must run the handler again.
    deduplicate: false,
    bulkhead: BULKHEAD,
  })
  return { url: urlOf(provided) }
}
