import { type FencedLease, fenced } from 'fenbu/lock'
import { dieAtRandom, NO_CHAOS } from '../chaos.ts'
import { SESSION_MS } from '../join-shop.ts'
import { MODE_NAMES } from '../modes/mode.ts'
import { MODES } from '../modes/modes.ts'
import { Orders } from '../orders.ts'
import { urlOf } from '../role.ts'
import type { OrderService, StockService } from '../services.ts'
import type { Work, Workplace } from './workplace.ts'

/** Queue length and wait limit of the bulkhead. */
const WAITING_MAX = 1_000
const WAIT_MS_MAX = 3_000

/**
 * Duration of the worker id reservation, in ms. Order numbers survive a coordinator outage this long, and a killed
 * provider occupies one of the 1,024 worker ids this long.
 */
const RESERVE_MS = 300_000

/** Provides `OrderService`. */
export async function provideOrders(workplace: Workplace): Promise<Work> {
  const { options, folder, app, topics, journeys } = workplace
  const share = options.share('chaos-share')
  const atOnce = options.number('store-at-once', 0)
  const books = await workplace.books()
  journeys.follow('stock')
  // These methods run behind the sub-transaction barrier, which makes them idempotent.
  const stock = app.service<StockService>('stock', {
    idempotent: ['take', 'putBack', 'reserve', 'confirm', 'release'],
  })
  const lock = async (item: string, signal: AbortSignal): Promise<FencedLease> =>
    fenced(await app.lock(`item/${item}`, { ttlMs: SESSION_MS, signal }))
  const orders = new Orders({
    book: books.orders,
    selling: await MODES[options.oneOf('mode', MODE_NAMES)].sell(books, topics, stock),
    created: topics.created,
    numbers: await app.ids('order', { form: 'decimal', reserveMs: RESERVE_MS }),
    lock: options.text('lock', 'false') === 'true' ? lock : undefined,
    chaos: share === 0 ? NO_CHAOS : dieAtRandom(options.number('chaos-seed', 0), share, folder.deaths),
    eachMs: options.number('each-ms', 0),
  })
  const provided = await app.provide<OrderService>('order', orders, {
    version: '1.0.0',
    methods: ['buy', 'find', 'busiest'],
    metadata: { name: options.name, pid: String(process.pid) },
    // The database deduplicates by request id, and a retry after a failure must run the handler again.
    deduplicate: false,
    ...(atOnce > 0 && {
      bulkhead: { maxConcurrent: atOnce, maxQueued: WAITING_MAX, maxWaitMs: WAIT_MS_MAX },
    }),
  })
  return { url: urlOf(provided) }
}
