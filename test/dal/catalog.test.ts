import { expect, it } from 'vitest'
import { CatalogCache } from '../../src/dal/sharding/query/catalog.ts'

it.each([
  ['binary', 'binary'],
  ['6 i en-US', 'mixed'],
])(
  'knows the default collation if the schema changes while it asks the sources (%s)',
  async (last, expected) => {
    const cluster = {
      async inspect(source) {
        catalog.clear()
        return ['binary', last][source]
      },
    }
    const catalog = new CatalogCache(cluster, { sources: [], tables: new Map() }, 0)
    expect(await catalog.defaultCollation([0, 1])).toBe(expected)
  },
)
