import { find, setAttribute, setText } from './dom.js'
import { send } from './requests.js'
import { words } from './words.js'

const POLL_MS = 500

const ware = find('#ware')
const left = find('#left')
/** The last known level of each item. Its `left` is undefined if no poll has succeeded. */
const levels = new Map()

/** Polls the stock of the selected item. During an outage the gateway returns the last known level, if it has one. */
export function watchStock() {
  ware.addEventListener('change', showStock)
  setInterval(() => {
    if (!document.hidden && ware.value !== '') void poll(ware.value)
  }, POLL_MS)
}

export function showStock() {
  const level = levels.get(ware.value)
  setAttribute(left, 'class', level?.degraded ? 'note' : 'quiet')
  setText(left, level ? describeLevel(level) : '')
}

function describeLevel({ left: count, degraded }) {
  if (count === undefined) return words().leftUnknown
  return degraded ? words().leftDegraded(count) : words().left(count)
}

async function poll(item) {
  const { body, code } = await send('GET', `/stock/${encodeURIComponent(item)}`)
  levels.set(item, code === undefined ? body : { ...levels.get(item), degraded: true })
  showStock()
}
