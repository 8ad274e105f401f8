import { connect, type EventTopic, listInDoubt, type Transactions } from 'fenbu/transaction'
import { CATALOGUE } from '../catalogue.ts'
import type { Databases } from '../engines.ts'
import type { Ledger } from './ledger.ts'
import { OrderBook } from './order-book.ts'
import { StockBook } from './stock-book.ts'
import { logOf, makeSchema, openStore } from './store.ts'

type Side = 'orders' | 'stock'

/**
 * After how long a silence others finish what a killed process has left. Short, since an SQLite file that has promised to
 * commit lets nobody write until then; a process that was only slow runs its transactions again.
 */
const LEASE_MS = 1_000

/** The books of a run: the orders in one database, the stock in another. */
export class Books {
  readonly orders: OrderBook
  readonly stock: StockBook
  readonly #log: string
  readonly #connected: Transactions[] = []

  private constructor(orders: OrderBook, stock: StockBook, log: string) {
    this.orders = orders
    this.stock = stock
    this.#log = log
  }

  /** Before the processes of a run start: makes its tables, and puts so many of each item on shelves that are new. */
  static async prepare(databases: Databases, run: string, pieces: number): Promise<void> {
    for (const side of ['orders', 'stock'] as const) await makeSchema(databases[side], schemaOf(side, run))
    for (const schema of shardSchemas(databases, run).slice(1)) await makeSchema(databases.orders, schema)
    const books = await Books.open(databases, run)
    try {
      await books.orders.prepare()
      await books.stock.prepare([...CATALOGUE.keys()], pieces)
      // That makes the log.
      await books.connect(['orders'])
    } finally {
      await books.close()
    }
  }

  static async open(databases: Databases, run: string): Promise<Books> {
    // Kysely is loaded only for shards.
    const orders = databases.shards
      ? new (await import('./sharded-orders.ts')).ShardedOrders(
          databases.orders,
          shardSchemas(databases, run),
        )
      : new OrderBook(await openStore(databases.orders, schemaOf('orders', run)))
    const stock = new StockBook(await openStore(databases.stock, schemaOf('stock', run)))
    return new Books(orders, stock, logOf(databases.orders, schemaOf('orders', run)))
  }

  /** Transactions over these databases, which may publish to these topics. They are closed with the books. */
  async connect(sides: readonly Side[], topics: readonly EventTopic[] = []): Promise<Transactions> {
    const databases = Object.fromEntries(sides.map((side) => [side, this[side].store.handle]))
    // Who commits in one database and publishes nothing leaves nothing that others wait for.
    const isSharded = sides.includes('orders') && 'selectFrom' in this.orders.store.handle
    const lease = (sides.length > 1 || isSharded || topics.length > 0) && { leaseMs: LEASE_MS }
    const transactions = await connect({ log: this.#log, databases, topics, ...lease })
    this.#connected.push(transactions)
    return transactions
  }

  /** As the databases call themselves. */
  async version(): Promise<string> {
    return [...new Set([await this.orders.store.version(), await this.stock.store.version()])].join(', ')
  }

  /** How many transactions and orders the processes of the shop have yet to finish. */
  async unfinished(): Promise<number> {
    // In this order: a transaction that ends leaves an order to deliver.
    return (await this.#inDoubt()).length + (await this.orders.unfinished())
  }

  /** Everything, line by line; it repairs nothing. Call it when nobody buys. */
  async ledger(): Promise<Ledger> {
    return { inDoubt: await this.#inDoubt(), ...(await this.orders.lines()), ...(await this.stock.lines()) }
  }

  async close(): Promise<void> {
    await Promise.all(this.#connected.map((transactions) => transactions.close()))
    await Promise.all([this.orders.store.close(), this.stock.store.close()])
  }

  async #inDoubt(): Promise<readonly string[]> {
    const databases = { orders: this.orders.store.handle, stock: this.stock.store.handle }
    const found = await listInDoubt({ log: this.#log, databases })
    // Other runs use the same servers, and have logs of their own.
    return found.flatMap(({ gid, state }) => (state === 'unknown' ? [] : [gid]))
  }
}

function shardSchemas({ shards = 1 }: Databases, run: string): string[] {
  return Array.from({ length: shards }, (_, at) => (at === 0 ? schemaOf('orders', run) : `shard${at}_${run}`))
}

function schemaOf(side: Side, run: string): string {
  return `${side}_${run}`
}
