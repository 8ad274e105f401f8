import { CATALOGUE } from '../domain/catalogue.ts'
import type { Price, StockLevel } from '../domain/services.ts'

/** The gateway's fallback for stock levels and prices while no stock provider is available. */
export class StockFallback {
  /** At most one for each item of the catalogue. */
  readonly #levels = new Map<string, StockLevel>()

  /** Caches a level that came from a provider. */
  record(level: StockLevel | null): StockLevel | null {
    if (level !== null && level.degraded !== true) this.#levels.set(level.item, level)
    return level
  }

  /** Returns the last known level. Without one, it throws the `error` of the call. */
  level(item: unknown, error: unknown): StockLevel | null {
    if (typeof item !== 'string' || !CATALOGUE.has(item)) return null
    const level = this.#levels.get(item)
    if (level === undefined) throw error
    return { ...level, degraded: true }
  }

  price(item: unknown): Price | null {
    const priceFen = typeof item === 'string' ? CATALOGUE.get(item) : undefined
    return priceFen === undefined ? null : { item: item as string, priceFen, degraded: true }
  }
}
