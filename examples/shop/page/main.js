import { find, setAttribute, setText } from './dom.js'
import { showEdges } from './edges.js'
import { showGovernance } from './governance.js'
import { showGovernanceStats } from './governance-stats.js'
import { watchShop } from './live.js'
import { showMap } from './map.js'
import { showCatalogue, startOrdering } from './ordering.js'
import { showOrders } from './orders.js'
import { showUnpaid, watchUnpaid } from './pay-later.js'
import { showProcessEvents } from './process-events.js'
import { showRegistry } from './registry.js'
import { showShopper, startShopper } from './shopper.js'
import { showStock, watchStock } from './stock.js'
import { showTotals } from './totals.js'
import { setLanguage, translatePage, words } from './words.js'

/** Redraw interval, which keeps countdowns running between state events. */
const CLOCK_MS = 500

let state
let linked = 'connecting'

function show() {
  const link = find('#link')
  setText(link, words()[linked])
  setAttribute(link, 'data-linked', linked)
  showStock()
  showShopper()
  showUnpaid()
  if (!state) return
  for (const part of [
    showCatalogue,
    showOrders,
    showTotals,
    showRegistry,
    showGovernance,
    showGovernanceStats,
    showProcessEvents,
  ])
    part(state)
  showMap(state, linked)
  showEdges(state)
}

for (const button of document.querySelectorAll('[data-language]')) {
  button.addEventListener('click', () => {
    setLanguage(button.dataset.language)
    show()
  })
}
addEventListener('resize', show)
setInterval(show, CLOCK_MS)

translatePage()
startOrdering()
void watchUnpaid(() => state?.orders ?? [])
startShopper()
watchStock()
show()
watchShop(
  (next) => {
    state = next
    show()
  },
  (next) => {
    linked = next
    show()
  },
)
