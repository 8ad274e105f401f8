import { sharded } from 'fenbu/dal'
import type { Transaction } from 'fenbu/transaction'
import { CompiledQuery, Kysely } from 'kysely'
import type { Order, OrderStatus } from '../domain/services.ts'
import { type Database, type Statements, withSchema } from './database.ts'
import { type Dialect, dialectOf } from './dialect.ts'
import { type OrderRow, OrderStore, orderOf } from './order-store.ts'
import { NOTE_TABLE } from './schema.ts'
import type { Snapshot } from './snapshot.ts'

interface Tables {
  shop_order: OrderRow
  shop_delivery: { id: string }
  shop_note: { id: string; done: 'notified' | 'refused' }
}

/**
 * The orders and their deliveries in several databases with two tables each, spread by request id. The notes, the fence and
 * the outbox are not sharded and stay in the first database.
 */
export class ShardedOrderStore extends OrderStore {
  readonly #db: Kysely<Tables>

  /** The first shard is `url`. The others are files beside it, or further schemas on the same server. */
  constructor(url: string, schemas: readonly string[]) {
    const isFile = url.startsWith('sqlite:')
    const urls = schemas.map((schema, at) =>
      isFile ? `${url}${at === 0 ? '' : `-shard${at}`}` : withSchema(url, schema),
    )
    const db = new Kysely<Tables>({
      dialect: sharded({
        sources: Object.fromEntries(urls.map((each, at) => [`ds${at}`, each])),
        tables: {
          shop_order: { key: 'id', tablesPerSource: 2 },
          shop_delivery: { key: 'id', boundTo: 'shop_order' },
        },
        poolSize: 4,
        // The shop stores its times as numbers, so any offset suits a server in local time.
        ...(dialectOf(url).name === 'mysql' && { utcOffset: '+00:00' }),
      }),
    })
    super(databaseOf(db, dialectOf(url)))
    this.#db = db
  }

  override async prepare(): Promise<void> {
    const { schema, introspection } = this.#db
    // A run that is opened again may have a prepared transaction, which would block schema changes.
    if ((await introspection.getTables()).some(({ name }) => name === 'shop_note')) return
    await schema
      .createTable('shop_order')
      .ifNotExists()
      .addColumn('id', 'varchar(64)', (column) => column.primaryKey())
      .addColumn('number', 'text', (column) => column.notNull())
      .addColumn('item', 'text', (column) => column.notNull())
      .addColumn('quantity', 'integer', (column) => column.notNull())
      .addColumn('status', 'text', (column) => column.notNull())
      .addColumn('placed_at_ms', 'bigint', (column) => column.notNull())
      .addColumn('accepted_at_ms', 'bigint')
      .execute()
    await schema
      .createTable('shop_delivery')
      .ifNotExists()
      .addColumn('id', 'varchar(64)', (column) => column.notNull())
      .execute()
    const index = schema.createIndex('shop_delivery_id').on('shop_delivery').column('id')
    // MySQL has no `create index if not exists`.
    await (this.database.dialect.name === 'mysql' ? index : index.ifNotExists()).execute()
    await this.database.query(this.sqlFence.createTable)
    await this.database.query(NOTE_TABLE)
  }

  override async add(tx: Transaction, order: Order): Promise<boolean> {
    const { id, number, item, quantity, status, placedAtMs, acceptedAtMs } = order
    const times = { placed_at_ms: String(placedAtMs), accepted_at_ms: acceptedAtMs?.toString() ?? null }
    const { numInsertedOrUpdatedRows } = await (await tx.use(this.#db))
      .insertInto('shop_order')
      .values({ id, number, item, quantity, status, ...times })
      .onConflict((conflict) => conflict.column('id').doNothing())
      .executeTakeFirst()
    return numInsertedOrUpdatedRows === 1n
  }

  override async settle(tx: Transaction, { id, status }: Order): Promise<void> {
    await (await tx.use(this.#db)).updateTable('shop_order').set({ status }).where('id', '=', id).execute()
  }

  override async changeStatus(
    tx: Transaction,
    id: string,
    from: OrderStatus,
    to: OrderStatus,
  ): Promise<boolean> {
    const { numUpdatedRows } = await (await tx.use(this.#db))
      .updateTable('shop_order')
      .set({ status: to })
      .where('id', '=', id)
      .where('status', '=', from)
      .executeTakeFirst()
    return numUpdatedRows === 1n
  }

  override async deliver(tx: Transaction, id: string): Promise<void> {
    await (await tx.use(this.#db)).insertInto('shop_delivery').values({ id }).execute()
  }

  override async find(id: string): Promise<Order | undefined> {
    const row = await this.#db.selectFrom('shop_order').selectAll().where('id', '=', id).executeTakeFirst()
    return row && orderOf(row)
  }

  override async done(id: string): ReturnType<OrderStore['done']> {
    const notes = await this.#db.selectFrom('shop_note').select('done').where('id', '=', id).execute()
    const delivery = await this.#db
      .selectFrom('shop_delivery')
      .select('id')
      .where('id', '=', id)
      .executeTakeFirst()
    return new Set([...notes.map(({ done }) => done), ...(delivery ? ['shipped' as const] : [])])
  }

  override async unfinished(): Promise<number> {
    const { orders } = await this.#db
      .selectFrom('shop_order')
      .leftJoin('shop_delivery', 'shop_delivery.id', 'shop_order.id')
      .select(({ fn }) => fn.countAll().as('orders'))
      .where('status', 'in', ['pending', 'confirmed', 'cancelling'])
      .where('shop_delivery.id', 'is', null)
      .executeTakeFirstOrThrow()
    return Number(orders)
  }

  override async totals(): ReturnType<OrderStore['totals']> {
    const count = this.#db.fn.countAll().as('total')
    // Deliveries first, so that they never outnumber the orders.
    const delivered = await this.#db.selectFrom('shop_delivery').select(count).executeTakeFirstOrThrow()
    const confirmed = await this.#db
      .selectFrom('shop_order')
      .select(count)
      .where('status', '=', 'confirmed')
      .executeTakeFirstOrThrow()
    return { confirmed: Number(confirmed.total), delivered: Number(delivered.total) }
  }

  /** Streams, because a run may have more orders than a merge in memory takes. */
  override async lines(): Promise<Pick<Snapshot, 'orders' | 'deliveries' | 'notes'>> {
    const [orders, deliveries, notes] = [[] as Order[], [] as string[], new Map<string, string[]>()]
    for await (const row of this.#db.selectFrom('shop_order').selectAll().stream()) orders.push(orderOf(row))
    for await (const { id } of this.#db.selectFrom('shop_delivery').select('id').stream()) deliveries.push(id)
    for await (const { id, done } of this.#db.selectFrom('shop_note').selectAll().stream())
      notes.set(id, [...(notes.get(id) ?? []), done])
    return { orders, deliveries, notes }
  }
}

/** SQL text that names no sharded table runs in the first database. */
function databaseOf(db: Kysely<Tables>, dialect: Dialect): Database {
  const statementsOn = (on: Kysely<Tables>): Statements => ({
    async query<Row>(text: string, values: readonly unknown[] = []) {
      const { rows, numAffectedRows } = await on.executeQuery<Row>(
        CompiledQuery.raw(...dialect.bind(text, values)),
      )
      return { rows, rowCount: Number(numAffectedRows ?? rows.length) }
    },
  })
  return {
    ...statementsOn(db),
    handle: db,
    dialect,
    within: async (tx) => statementsOn(await tx.use(db)),
    close: () => db.destroy(),
  }
}
