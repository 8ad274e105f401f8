import { isFenbuError } from 'fenbu'
import { connect, type EventTopic, listInDoubt, type Transactions } from 'fenbu/transaction'
import { CATALOGUE } from '../domain/catalogue.ts'
import type { ModeName } from '../modes/mode.ts'
import { type Databases, isMySql } from '../run/engines.ts'
import { createSchema, decisionLogUrl, openDatabase, versionOf, withSchema } from './database.ts'
import { OrderStore } from './order-store.ts'
import type { Snapshot, Totals } from './snapshot.ts'
import { StockStore } from './stock-store.ts'

type Side = 'orders' | 'stock'

/**
 * Coordinator lease, in ms: after it, other processes recover the transactions of a killed one. It is short because a
 * prepared SQLite branch blocks all writers of its file. A process that was only slow retries its transactions.
 */
const LEASE_MS = 1_000

/** The two stores of a run: orders in one database, stock in another. */
export class Stores {
  readonly orders: OrderStore
  readonly stock: StockStore
  /** The decision log and the databases, each with the schema of the run. */
  readonly urls: Readonly<Record<Side | 'log', string>>
  readonly #connected: Transactions[] = []

  private constructor(orders: OrderStore, stock: StockStore, urls: Stores['urls']) {
    this.orders = orders
    this.stock = stock
    this.urls = urls
  }

  /**
   * Creates the tables of a run and gives each new item `pieces` units of stock. Call it before the processes start.
   */
  static async prepare(
    databases: Databases,
    run: string,
    pieces: number,
    mode: ModeName = 'saga',
  ): Promise<void> {
    for (const side of ['orders', 'stock'] as const) await createSchema(databases[side], schemaOf(side, run))
    for (const schema of shardSchemas(databases, run).slice(1)) await createSchema(databases.orders, schema)
    const stores = await Stores.open(databases, run)
    try {
      await stores.orders.prepare()
      await stores.stock.prepare([...CATALOGUE.keys()], pieces)
      // Connecting creates the decision log. With both databases, it also refuses MySQL 8.0 before any process starts.
      const needsXaOnMySql = mode === 'xa' && [databases.orders, databases.stock].some(isMySql)
      await stores.connect(needsXaOnMySql ? ['orders', 'stock'] : ['orders'])
    } catch (error) {
      if (!isFenbuError(error, 'TX_PREPARE_DISABLED')) throw error
      const flag = databases.shards ? '--shards' : '--mode xa'
      throw new Error(`${error.message}; or run without ${flag}`, { cause: error })
    } finally {
      await stores.close()
    }
  }

  static async open(databases: Databases, run: string): Promise<Stores> {
    // Kysely is loaded only for shards.
    const orders = databases.shards
      ? new (await import('./sharded-order-store.ts')).ShardedOrderStore(
          databases.orders,
          shardSchemas(databases, run),
        )
      : new OrderStore(await openDatabase(databases.orders, schemaOf('orders', run)))
    const stock = new StockStore(await openDatabase(databases.stock, schemaOf('stock', run)))
    return new Stores(orders, stock, {
      log: decisionLogUrl(databases.orders, schemaOf('orders', run)),
      orders: withSchema(databases.orders, schemaOf('orders', run)),
      stock: withSchema(databases.stock, schemaOf('stock', run)),
    })
  }

  /** Connects a transaction coordinator for these databases and outbox topics. `close` closes it too. */
  async connect(sides: readonly Side[], topics: readonly EventTopic[] = []): Promise<Transactions> {
    const databases = Object.fromEntries(sides.map((side) => [side, this[side].database.handle]))
    // A local transaction without events leaves nothing for others to recover, so it keeps the default lease.
    const isSharded = sides.includes('orders') && 'selectFrom' in this.orders.database.handle
    const lease = (sides.length > 1 || isSharded || topics.length > 0) && { leaseMs: LEASE_MS }
    const transactions = await connect({ log: this.urls.log, databases, topics, ...lease })
    this.#connected.push(transactions)
    return transactions
  }

  /**
   * Connects the coordinator of sagas and TCC, whose transactions write only to the orders. On MySQL it leaves out the
   * stock, because a coordinator of two databases requires two-phase commit, which fenbu refuses on MySQL 8.0. Elsewhere
   * it names both, as it must to recover the existing runs whose leases name both.
   */
  connectForSteps(topics: readonly EventTopic[]): Promise<Transactions> {
    return this.connect(
      this.orders.database.dialect.name === 'mysql' ? ['orders'] : ['orders', 'stock'],
      topics,
    )
  }

  /** Product names and versions of the databases. */
  async version(): Promise<string> {
    return [...new Set([await versionOf(this.orders.database), await versionOf(this.stock.database)])].join(
      ', ',
    )
  }

  /** Counts in-doubt transactions and orders that are pending or undelivered. */
  async unfinished(): Promise<number> {
    // Transactions first: one that commits in between leaves an order to deliver.
    return (await this.#inDoubt()).length + (await this.orders.unfinished())
  }

  async totals(): Promise<Totals> {
    return { ...(await this.orders.totals()), ...(await this.stock.totals()) }
  }

  /** Reads every row for the audit, and repairs nothing. Call it while no orders are in flight. */
  async snapshot(): Promise<Snapshot> {
    return { inDoubt: await this.#inDoubt(), ...(await this.orders.lines()), ...(await this.stock.lines()) }
  }

  async close(): Promise<void> {
    await Promise.all(this.#connected.map((transactions) => transactions.close()))
    await Promise.all([this.orders.database.close(), this.stock.database.close()])
  }

  async #inDoubt(): Promise<readonly string[]> {
    const databases = { orders: this.orders.database.handle, stock: this.stock.database.handle }
    const found = await listInDoubt({ log: this.urls.log, databases })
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
