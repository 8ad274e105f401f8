import { setBounded } from './base/bounded-map.ts'
import { CONNECT_OPTIONS, connectShop } from './child/connect-shop.ts'
import { runRole } from './child/role.ts'
import { readRoleOptions } from './child/role-options.ts'
import { CATALOGUE } from './domain/catalogue.ts'
import { Topics } from './domain/topics.ts'

/** Number of order ids kept for deduplication. */
const COUNTED_MAX = 100_000

/** Time for which its queue outlives it, in ms. */
const KEPT_MS = 600_000

/**
 * Entry point of an additional subscriber, started while the shop runs, which counts sales from then on. The publishers
 * need no change.
 */
await runRole(async () => {
  const options = readRoleOptions('statistics', ...CONNECT_OPTIONS)
  const app = await connectShop(options)
  const { settled } = new Topics(app, options.text('run'))
  const counted = new Map<string, true>()
  let [sold, turnoverFen, rejected] = [0, 0, 0]
  const { queue } = await settled.subscribe(
    'statistics',
    ({ id, item, quantity, stage }) => {
      // Events are delivered at least once.
      if (counted.has(id)) return
      setBounded(counted, id, true, COUNTED_MAX)
      if (stage === 'confirmed') {
        sold += quantity
        turnoverFen += quantity * (CATALOGUE.get(item) ?? 0)
      } else rejected++
      console.log(`${sold} sold for ${(turnoverFen / 100).toFixed(2)} yuan, ${rejected} orders rejected`)
    },
    { expiresMs: KEPT_MS },
  )
  return { ready: { url: queue }, traces: () => [], drain: () => app.close() }
})
