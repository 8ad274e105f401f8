import { CATALOGUE } from './catalogue.ts'
import { JOIN_OPTIONS, joinShop } from './join-shop.ts'
import { remember } from './remember.ts'
import { play } from './role.ts'
import { readRoleOptions } from './role-options.ts'
import { Topics } from './topics.ts'

/** Number of order ids kept for deduplication. */
const COUNTED_MAX = 100_000

/** Time for which its queue outlives it, in ms. */
const KEPT_MS = 600_000

/**
 * Entry point of an additional subscriber, started while the shop runs, which counts sales from then on. The publishers
 * need no change.
 */
await play(async () => {
  const options = readRoleOptions('statistics', ...JOIN_OPTIONS)
  const app = await joinShop(options)
  const { settled } = new Topics(app, options.text('run'))
  const counted = new Map<string, true>()
  let [sold, turnoverFen, rejected] = [0, 0, 0]
  const { queue } = await settled.subscribe(
    'statistics',
    ({ id, item, quantity, stage }) => {
      // Events are delivered at least once.
      if (counted.has(id)) return
      remember(counted, id, true, COUNTED_MAX)
      if (stage === 'confirmed') {
        sold += quantity
        turnoverFen += quantity * (CATALOGUE.get(item) ?? 0)
      } else rejected++
      console.log(`${sold} sold for ${(turnoverFen / 100).toFixed(2)} yuan, ${rejected} orders rejected`)
    },
    { expiresMs: KEPT_MS },
  )
  return { ready: { url: queue }, journeys: () => [], drain: () => app.close() }
})
