// The order and stock services of examples/shop, which has TypeScript interfaces only, with schemas and an HTTP endpoint.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { z } from 'zod'
import { CATALOGUE, QUANTITY_MAX } from '../../../examples/shop/src/domain/catalogue.ts'
import { bearerTokens, currentCall, defineError, defineService } from '../../../src/rpc/index.ts'
import { atEnd, serve } from '../fixture.ts'

export const TOKEN = 'a-token-of-the-generated-client'

const Order = z
  .object({ id: z.string(), item: z.string(), quantity: z.int(), status: z.enum(['confirmed', 'shipped']) })
  .meta({ id: 'Order' })
const Line = z.object({ item: z.string(), quantity: z.int() })
const Category = z.object({
  name: z.string(),
  get children() {
    return z.array(Category)
  },
})
const UnknownItem = defineError('SHOP_UNKNOWN_ITEM', { outcome: 'not-executed', httpStatus: 404 })
const SoldOut = defineError('SHOP_SOLD_OUT', { outcome: 'not-executed', data: z.object({ left: z.int() }) })

export const orders = defineService('order', {
  methods: {
    buy: {
      input: [z.string(), z.int().min(1).max(QUANTITY_MAX).default(1)],
      output: Order,
      errors: [UnknownItem, SoldOut],
    },
    find: { input: [z.string()], output: Order.optional(), idempotent: true },
    watch: { input: [z.string()], stream: Order },
  },
})

export const stock = defineService('stock', {
  methods: {
    restock: { input: [Line] },
    catalogue: { output: Category, idempotent: true },
  },
})

/** Serves the shop with three of each item, and saves its `GET /openapi.json` in a new directory. */
export async function openShop() {
  const left = new Map([...CATALOGUE.keys()].map((item) => [item, 3]))
  const placed = new Map()
  const server = await serve(undefined, {
    http: { port: 0 },
    authenticate: bearerTokens({ [TOKEN]: 'client' }),
  })

  await server.provide(orders, {
    buy(item, quantity) {
      if (!left.has(item)) throw UnknownItem(`the shop does not sell ${item}`)
      if (left.get(item) < quantity) throw SoldOut(`too few of ${item}`, { left: left.get(item) })
      left.set(item, left.get(item) - quantity)
      const id = currentCall().idempotencyKey ?? `order-${placed.size}`
      return placed.set(id, { id, item, quantity, status: 'confirmed' }).get(id)
    },
    find: (id) => placed.get(id),
    async *watch(id) {
      yield placed.get(id)
      yield { ...placed.get(id), status: 'shipped' }
    },
  })
  await server.provide(stock, {
    restock: ({ item, quantity }) => void left.set(item, left.get(item) + quantity),
    catalogue: () => ({ name: 'all', children: [...left.keys()].map((name) => ({ name, children: [] })) }),
  })

  const url = `http://127.0.0.1:${server.httpAddress.port}`
  const response = await fetch(`${url}/openapi.json`, { headers: { authorization: `Bearer ${TOKEN}` } })
  const document = await response.json()
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-open-api-'))
  atEnd(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'openapi.json'), JSON.stringify(document))
  return { url, document, folder }
}
