import { CATALOGUE } from '../catalogue.ts'
import { MODE_NAMES } from '../modes/mode.ts'
import { MODES } from '../modes/modes.ts'
import { urlOf } from '../role.ts'
import type { StockService } from '../services.ts'
import type { Work, Workplace } from './workplace.ts'

type Enquiries = Pick<StockService, 'look' | 'price'>

/** Provides `StockService`, with stock levels from the database and prices from the catalogue. */
export async function provideStock(workplace: Workplace): Promise<Work> {
  const { options, app, topics } = workplace
  const books = await workplace.books()
  const stock: Enquiries = {
    ...(await MODES[options.oneOf('mode', MODE_NAMES)].supply(books, topics)),
    look: async (item) => (await books.stock.level(item)) ?? null,
    async price(item) {
      const priceFen = CATALOGUE.get(item)
      return priceFen === undefined ? null : { item, priceFen }
    },
  }
  const provided = await app.provide<Enquiries>('stock', stock, {
    version: '1.0.0',
    metadata: { name: options.name, pid: String(process.pid) },
    // The barrier in the database deduplicates calls.
    deduplicate: false,
  })
  return { url: urlOf(provided) }
}
