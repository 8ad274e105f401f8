import { type FencingToken, SqlFence } from 'fenbu/lock'
import type { Transaction } from 'fenbu/transaction'
import type { Order, OrderStatus } from '../domain/services.ts'
import type { Database } from './database.ts'
import { orderTables } from './schema.ts'
import type { Snapshot, Totals } from './snapshot.ts'

/** Records a sent notification. `refused`: the notification rejected a different order that reused the request id. */
type Note = 'notified' | 'refused'

/** Prefix of the note that records the payment deadline of an order, for the audit. */
export const PAY_BY = 'pay-by '

export interface OrderRow {
  readonly id: string
  readonly number: string
  readonly item: string
  readonly quantity: number
  readonly status: OrderStatus
  /** 64-bit numbers, which some drivers give as text. */
  readonly placed_at_ms: string
  readonly accepted_at_ms: string | null
}

/** Stores orders and deliveries. The request id is the primary key of an order, which deduplicates requests. */
export class OrderStore {
  readonly database: Database
  protected readonly sqlFence: SqlFence

  constructor(database: Database) {
    this.database = database
    this.sqlFence = new SqlFence({ dialect: database.dialect.name })
  }

  async prepare(): Promise<void> {
    for (const text of [...orderTables(this.database.dialect), this.sqlFence.createTable])
      await this.database.query(text)
  }

  /** Inserts the order. Returns false if its request id already has one. */
  async add(tx: Transaction, order: Order): Promise<boolean> {
    const { id, number, item, quantity, status, placedAtMs, acceptedAtMs } = order
    const orders = await this.database.within(tx)
    const { rowCount } = await orders.query(
      this.database.dialect.insertIfAbsent('shop_order values ($1, $2, $3, $4, $5, $6, $7)', 'id'),
      [id, number, item, quantity, status, placedAtMs, acceptedAtMs],
    )
    return rowCount === 1
  }

  /** Sets the final status of a pending order. */
  async settle(tx: Transaction, { id, status }: Order): Promise<void> {
    const orders = await this.database.within(tx)
    await orders.query('update shop_order set status = $2 where id = $1', [id, status])
  }

  /** Changes the status if it is still `from`, and returns whether it was. */
  async changeStatus(tx: Transaction, id: string, from: OrderStatus, to: OrderStatus): Promise<boolean> {
    const orders = await this.database.within(tx)
    const text = 'update shop_order set status = $3 where id = $1 and status = $2'
    return (await orders.query(text, [id, from, to])).rowCount === 1
  }

  async noteDeadline(tx: Transaction, id: string, payByMs: number): Promise<void> {
    const orders = await this.database.within(tx)
    await orders.query('insert into shop_note values ($1, $2)', [id, `${PAY_BY}${payByMs}`])
  }

  /**
   * Checks the fencing token. Fails with `LOCK_FENCED_OFF` if a later holder of the item's lock has already written.
   */
  async fence(tx: Transaction, item: string, token: FencingToken): Promise<void> {
    const orders = await this.database.within(tx)
    await this.sqlFence.check(
      async (text, values) => (await orders.query(text, values)).rowCount,
      item,
      token,
    )
  }

  async deliver(tx: Transaction, id: string): Promise<void> {
    const orders = await this.database.within(tx)
    await orders.query('insert into shop_delivery values ($1)', [id])
  }

  async find(id: string): Promise<Order | undefined> {
    const { rows } = await this.database.query<OrderRow>('select * from shop_order where id = $1', [id])
    return rows[0] && orderOf(rows[0])
  }

  async note(id: string, done: Note): Promise<void> {
    const text = this.database.dialect.insertIfAbsent('shop_note values ($1, $2)', 'id, done')
    await this.database.query(text, [id, done])
  }

  /** Returns the steps completed for an order after it was settled. */
  async done(id: string): Promise<ReadonlySet<Note | 'shipped'>> {
    const { rows } = await this.database.query<{ done: Note | 'shipped' }>(
      `select done from shop_note where id = $1 union select 'shipped' from shop_delivery where id = $1`,
      [id],
    )
    return new Set(rows.map(({ done }) => done))
  }

  /** Counts the orders that are pending, being cancelled, or confirmed and undelivered. */
  async unfinished(): Promise<number> {
    const { rows } = await this.database.query<{ orders: string }>(
      `select count(*) as orders from shop_order
      where status in ('pending', 'confirmed', 'cancelling') and not exists (select 1 from shop_delivery where id = shop_order.id)`,
    )
    return Number(rows[0]!.orders)
  }

  async totals(): Promise<Pick<Totals, 'confirmed' | 'delivered'>> {
    const { rows } = await this.database.query<{ confirmed: string; delivered: string }>(
      `select count(*) as confirmed, (select count(*) from shop_delivery) as delivered
      from shop_order where status = 'confirmed'`,
    )
    return { confirmed: Number(rows[0]!.confirmed), delivered: Number(rows[0]!.delivered) }
  }

  async lines(): Promise<Pick<Snapshot, 'orders' | 'deliveries' | 'notes'>> {
    const orders = await this.database.query<OrderRow>('select * from shop_order')
    const deliveries = await this.database.query<{ id: string }>('select id from shop_delivery')
    const noted = await this.database.query<{ id: string; done: string }>('select * from shop_note')
    const notes = new Map<string, string[]>()
    for (const { id, done } of noted.rows) notes.set(id, [...(notes.get(id) ?? []), done])
    return { orders: orders.rows.map(orderOf), deliveries: deliveries.rows.map(({ id }) => id), notes }
  }
}

export function orderOf({ placed_at_ms, accepted_at_ms, ...order }: OrderRow): Order {
  const acceptedAtMs = accepted_at_ms === null ? {} : { acceptedAtMs: Number(accepted_at_ms) }
  return { ...order, placedAtMs: Number(placed_at_ms), ...acceptedAtMs }
}
