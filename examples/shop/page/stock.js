import { find, setAttribute, setText } from './dom.js'
import { words } from './words.js'

const POLL_MS = 500

const ware = find('#ware')
const left = find('#left')
let seen

/** Polls the stock of the selected item. During an outage the gateway returns the last known level. */
export function watchStock() {
  setInterval(() => {
    if (!document.hidden && ware.value !== '') void poll(ware.value)
  }, POLL_MS)
}

export function showStock() {
  if (seen === undefined) return
  setAttribute(left, 'class', seen.degraded ? 'note' : 'quiet')
  setText(left, seen.degraded ? words().leftDegraded(seen.left) : words().left(seen.left))
}

async function poll(item) {
  try {
    const response = await fetch(`/stock/${encodeURIComponent(item)}`)
    if (!response.ok || ware.value !== item) return
    const { left, degraded = false } = await response.json()
    seen = { left, degraded }
    showStock()
  } catch {
    // The connection status already reports an unreachable gateway.
  }
}
