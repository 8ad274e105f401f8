import type { Transaction } from 'fenbu/transaction'
import { shopError } from '../errors.ts'
import type { Line, StockLevel } from '../services.ts'
import type { Ledger, TakenLine } from './ledger.ts'
import { TABLES } from './schema.ts'
import type { Store } from './store.ts'

const LEVELS = 'select item, initial, remaining as "left" from shop_shelf'

/**
 * Stores stock levels and deductions. The methods are not idempotent: the transaction mode ensures that each runs once.
 */
export class StockBook {
  readonly store: Store

  constructor(store: Store) {
    this.store = store
  }

  /** Creates the tables, and inserts the items that do not exist yet. */
  async prepare(items: readonly string[], pieces: number): Promise<void> {
    for (const text of TABLES.stock) await this.store.query(text)
    for (const item of items) {
      if (await this.level(item)) continue
      await this.store.query('insert into shop_shelf values ($1, $2, $2, 0)', [item, pieces])
    }
  }

  /** Deducts stock, or fails with `SHOP_SOLD_OUT` and changes nothing. */
  async take(tx: Transaction, line: Line): Promise<void> {
    await this.#move(tx, line.item, { remaining: -line.quantity })
    await this.#writeDown(tx, line)
  }

  async putBack(tx: Transaction, { number, item, quantity }: Line): Promise<void> {
    await this.#move(tx, item, { remaining: quantity })
    const stock = await this.store.within(tx)
    await stock.query('delete from shop_taken where number = $1', [number])
  }

  /** Reserves stock, which is then neither sold nor available. Fails like `take`. */
  reserve(tx: Transaction, { item, quantity }: Line): Promise<void> {
    return this.#move(tx, item, { remaining: -quantity, reserved: quantity })
  }

  async confirm(tx: Transaction, line: Line): Promise<void> {
    await this.#move(tx, line.item, { reserved: -line.quantity })
    await this.#writeDown(tx, line)
  }

  release(tx: Transaction, { item, quantity }: Line): Promise<void> {
    return this.#move(tx, item, { remaining: quantity, reserved: -quantity })
  }

  async level(item: string): Promise<StockLevel | undefined> {
    return (await this.store.query<StockLevel>(`${LEVELS} where item = $1`, [item])).rows[0]
  }

  async lines(): Promise<Pick<Ledger, 'taken' | 'stock'>> {
    const taken = await this.store.query<TakenLine>(
      'select request_id as "requestId", item, quantity from shop_taken',
    )
    return { taken: taken.rows, stock: (await this.store.query<StockLevel>(LEVELS)).rows }
  }

  async #move(tx: Transaction, item: string, { remaining = 0, reserved = 0 }): Promise<void> {
    const stock = await this.store.within(tx)
    const { rowCount } = await stock.query(
      `update shop_shelf set remaining = remaining + $2, reserved = reserved + $3
      where item = $1 and remaining + $2 >= 0`,
      [item, remaining, reserved],
    )
    if (rowCount === 0) throw shopError('SHOP_SOLD_OUT', `fewer than ${-remaining} of ${item} are left`)
  }

  async #writeDown(tx: Transaction, { number, id, item, quantity }: Line): Promise<void> {
    const stock = await this.store.within(tx)
    await stock.query('insert into shop_taken values ($1, $2, $3, $4)', [number, id, item, quantity])
  }
}
