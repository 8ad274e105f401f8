import { constants, setPriority } from 'node:os'
import { AcceptedList } from './accepted-list.ts'
import { type Course, drawCourses, writePlot } from './burst-plot.ts'
import { type LoadOptions, percentile, placeOrders } from './load.ts'
import type { ShopOptions } from './options.ts'
import { RunFolder } from './run-folder.ts'
import { allNotified, untilAll } from './settling.ts'
import type { OpenShop } from './shop.ts'
import type { Terminal } from './terminal.ts'
import { Topics } from './topics.ts'

/** A timeline with its statistics. */
interface Measured extends Course {
  readonly p50Ms: number
  readonly p99Ms: number
  readonly failed: number
  /** Peak number of orders in flight in the order providers. */
  readonly storeConcurrency: number
}

/** Places the same burst of orders twice: synchronously, then through the queue. The last line of output is JSON. */
export async function burst(
  options: ShopOptions & { readonly orders: number },
  shop: OpenShop,
  signal: AbortSignal,
  terminal: Terminal,
): Promise<{ readonly exitCode: number; readonly lastLine: string }> {
  const { orders, concurrency, seed, run } = options
  const folder = new RunFolder(run)
  const accepted = await AcceptedList.open(folder.accepted)
  const load = { ...options, gateway: shop.gatewayUrl, accepted, signal, starting: () => undefined }
  terminal.heading(`A burst of ${orders} orders by ${concurrency} customers, seed ${seed}`)
  // Warm-up: the first orders of a process are slow on either path.
  await placeOrders({ ...load, prefix: 'first', orders: concurrency, ended: () => undefined })

  // All processes share this machine's CPUs, so the background consumers run at a lower priority.
  for (const { pid } of shop.workers) setPriority(pid, constants.priority.PRIORITY_BELOW_NORMAL)
  const direct = await measure('directly', { ...load, prefix: 'direct' }, shop, terminal)
  terminal.done(inWords(direct))
  const news = new SettledNews(shop, run)
  await news.subscribe()
  const later = { ...load, prefix: 'later', path: () => '/orders?async' as const }
  const queued = await measure('through the queue', later, shop, terminal, news)
  terminal.done(inWords(queued))
  await accepted.close()
  const { ids } = news
  await allNotified(shop.books, ids, signal, (told) =>
    terminal.progress(`${told} of ${ids.length} customers notified`),
  )
  terminal.done('all accepted orders are settled and their customers notified')

  terminal.heading('Orders answered and settled over time')
  for (const line of drawCourses([direct, queued])) terminal.line(`  ${line}`)
  await writePlot(folder.plot, [direct, queued])
  terminal.done(`plot written to ${folder.plot}`)
  const lastLine = JSON.stringify({
    burst: orders,
    concurrency,
    direct: figuresOf(direct),
    queue: figuresOf(queued),
    plot: folder.plot,
    seed,
    mode: options.mode,
    shape: options.shape,
    engines: shop.engines,
  })
  return { exitCode: direct.failed + queued.failed === 0 ? 0 : 1, lastLine }
}

/** Measures one burst. Without `settlements`, an order is settled when it is answered. */
async function measure(
  name: string,
  load: Omit<LoadOptions, 'ended'>,
  shop: OpenShop,
  terminal: Terminal,
  news?: SettledNews,
): Promise<Measured> {
  await busiest(shop)
  const startMs = performance.now()
  const answeredMs: number[] = []
  const total = await placeOrders({
    ...load,
    ended() {
      answeredMs.push(performance.now() - startMs)
      terminal.progress(`${name}: ${answeredMs.length} of ${load.orders} answered`)
    },
  })
  const settled = await news?.wait(total.accepted, load.signal, (count) =>
    terminal.progress(`${name}: ${count} of ${total.accepted} settled`),
  )
  return {
    name,
    answeredMs,
    settledMs: settled?.map((atMs) => atMs - startMs) ?? answeredMs,
    p50Ms: percentile(total.latenciesMs, 0.5),
    p99Ms: percentile(total.latenciesMs, 0.99),
    failed: total.failed,
    storeConcurrency: await busiest(shop),
  }
}

/** Sums the peak concurrency of the order providers since the previous call. */
async function busiest({ app }: OpenShop): Promise<number> {
  const answers = await app.broadcast('order', 'busiest')
  return answers.reduce((sum, answer) => sum + (answer.status === 'fulfilled' ? Number(answer.value) : 0), 0)
}

/** Records when each queued order was settled, as an additional subscriber of `order.settled`. */
class SettledNews {
  readonly #shop: OpenShop
  readonly #run: string
  readonly #atMs = new Map<string, number>()

  constructor(shop: OpenShop, run: string) {
    this.#shop = shop
    this.#run = run
  }

  async subscribe(): Promise<void> {
    const { settled } = new Topics(this.#shop.app, this.#run)
    const hear = ({ id }: { readonly id: string }): void => {
      if (!this.#atMs.has(id)) this.#atMs.set(id, performance.now())
    }
    await settled.subscribe('burst', hear, { prefetch: 100, expiresMs: 60_000 })
  }

  get ids(): readonly string[] {
    return [...this.#atMs.keys()]
  }

  /** Waits until `orders` orders are settled, and returns their times in ascending order. */
  async wait(orders: number, signal: AbortSignal, told: (count: number) => void): Promise<readonly number[]> {
    await untilAll(orders, async () => this.#atMs.size, signal, told)
    return [...this.#atMs.values()]
  }
}

function drainMsOf({ settledMs }: Course): number {
  return Math.round(settledMs.at(-1) ?? 0)
}

function figuresOf(course: Measured): object {
  const { p50Ms, p99Ms, storeConcurrency, failed } = course
  return { p50Ms, p99Ms, storeConcurrency, drainMs: drainMsOf(course), failed }
}

function inWords(course: Measured): string {
  const { name, p50Ms, p99Ms, storeConcurrency } = course
  return (
    `${name}: latency ${p50Ms} ms (p50), ${p99Ms} ms (p99); peak store concurrency ${storeConcurrency}; ` +
    `all settled after ${drainMsOf(course)} ms`
  )
}
