import type { Transaction } from 'fenbu/transaction'
import { shopError } from '../domain/errors.ts'
import type { Line, StockLevel } from '../domain/services.ts'
import type { Database } from './database.ts'
import { STOCK_TABLES } from './schema.ts'
import type { Deduction, Snapshot, Totals } from './snapshot.ts'

const LEVELS = 'select item, initial, remaining as "left" from shop_shelf'

/**
 * Stores stock levels and deductions. The methods are not idempotent: the transaction mode ensures that each runs once.
 */
export class StockStore {
  readonly database: Database

  constructor(database: Database) {
    this.database = database
  }

  /** Creates the tables, and inserts the items that do not exist yet. */
  async prepare(items: readonly string[], pieces: number): Promise<void> {
    for (const text of STOCK_TABLES) await this.database.query(text)
    for (const item of items) {
      if (await this.level(item)) continue
      await this.database.query('insert into shop_shelf values ($1, $2, $2, 0)', [item, pieces])
    }
  }

  /** Deducts stock, or fails with `SHOP_SOLD_OUT` and changes nothing. */
  async take(tx: Transaction, line: Line): Promise<void> {
    await this.#move(tx, line.item, { remaining: -line.quantity })
    await this.#recordDeduction(tx, line)
  }

  async putBack(tx: Transaction, { number, item, quantity }: Line): Promise<void> {
    await this.#move(tx, item, { remaining: quantity })
    const stock = await this.database.within(tx)
    await stock.query('delete from shop_taken where number = $1', [number])
  }

  async isTaken(tx: Transaction, { number }: Line): Promise<boolean> {
    const stock = await this.database.within(tx)
    return (await stock.query('select 1 from shop_taken where number = $1', [number])).rows.length > 0
  }

  /** Reserves stock, which is then neither sold nor available. Fails like `take`. */
  reserve(tx: Transaction, { item, quantity }: Line): Promise<void> {
    return this.#move(tx, item, { remaining: -quantity, reserved: quantity })
  }

  async confirm(tx: Transaction, line: Line): Promise<void> {
    await this.#move(tx, line.item, { reserved: -line.quantity })
    await this.#recordDeduction(tx, line)
  }

  release(tx: Transaction, { item, quantity }: Line): Promise<void> {
    return this.#move(tx, item, { remaining: quantity, reserved: -quantity })
  }

  async level(item: string): Promise<StockLevel | undefined> {
    return (await this.database.query<StockLevel>(`${LEVELS} where item = $1`, [item])).rows[0]
  }

  /** One statement reads all sums, so that they agree while orders are in flight. */
  async totals(): Promise<Omit<Totals, 'confirmed' | 'delivered'>> {
    const { rows } = await this.database.query<Record<'initial' | 'sold' | 'reserved' | 'left', string>>(
      `select sum(initial) as initial, sum(reserved) as reserved, sum(remaining) as "left",
      (select coalesce(sum(quantity), 0) from shop_taken) as sold from shop_shelf`,
    )
    const { initial, sold, reserved, left } = rows[0]!
    return { initial: Number(initial), sold: Number(sold), reserved: Number(reserved), left: Number(left) }
  }

  async lines(): Promise<Pick<Snapshot, 'taken' | 'stock'>> {
    const taken = await this.database.query<Deduction>(
      'select request_id as "requestId", item, quantity from shop_taken',
    )
    return { taken: taken.rows, stock: (await this.database.query<StockLevel>(LEVELS)).rows }
  }

  async #move(tx: Transaction, item: string, { remaining = 0, reserved = 0 }): Promise<void> {
    const stock = await this.database.within(tx)
    const { rowCount } = await stock.query(
      `update shop_shelf set remaining = remaining + $2, reserved = reserved + $3
      where item = $1 and remaining + $2 >= 0`,
      [item, remaining, reserved],
    )
    if (rowCount === 0) throw shopError('SHOP_SOLD_OUT', `fewer than ${-remaining} of ${item} are left`)
  }

  async #recordDeduction(tx: Transaction, { number, id, item, quantity }: Line): Promise<void> {
    const stock = await this.database.within(tx)
    await stock.query('insert into shop_taken values ($1, $2, $3, $4)', [number, id, item, quantity])
  }
}
