import { expect, it } from 'vitest'
import { CatalogCache } from '../../src/dal/sharding/catalog.ts'

it.each([
  ['1', true],
  ['0', false],
])(
  'knows the default collation if the schema changes while it asks the sources (%s)',
  async (last, isBinary) => {
    const sourceOf = (answer) => ({
      control: {
        async use() {
          catalog.clear()
          return answer
        },
      },
    })
    const cluster = { engine: { name: 'postgres' }, sources: ['1', last].map(sourceOf) }
    const catalog = new CatalogCache(cluster, { sources: [], tables: new Map() }, 0)
    expect(await catalog.isDefaultCollationBinary([0, 1])).toBe(isBinary)
  },
)
