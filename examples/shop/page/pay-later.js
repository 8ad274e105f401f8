import { element, find, setText, showList } from './dom.js'
import { postUntilKnown, send, sleep } from './requests.js'
import { showStatus } from './status.js'
import { load, save } from './tab-storage.js'
import { words } from './words.js'

/** Short, so that a visitor can watch an order being cancelled. */
export const PAY_WITHIN_SECONDS = 15
const POLL_MS = 1_000
const ORDERS_MAX = 5
const OPEN_STATUSES = ['unpaid', 'cancelling']

/** The latest orders that this tab has placed to be paid later. */
let orders = load('unpaid') ?? []

/**
 * Polls the open orders of this tab, and the unpaid ones among the gateway's call traces, which `listed` returns. The
 * gateway learns of a cancellation only through such a lookup.
 */
export async function watchUnpaid(listed) {
  for (;;) {
    const ids = new Set([
      ...orders.filter(isOpen).map(({ id }) => id),
      ...listed().flatMap(({ requestId, result }) => (result === 'unpaid' ? [requestId] : [])),
    ])
    if (!document.hidden) await Promise.all([...ids].map(refresh))
    await sleep(POLL_MS)
  }
}

export function showUnpaid() {
  showList(find('#unpaid'), orders, ({ id }) => id, makeOrder)
}

export function addUnpaid({ id, item, status, placedAtMs }) {
  const payByMs = placedAtMs + PAY_WITHIN_SECONDS * 1000
  setOrders([...orders, { id, item, status, payByMs }].slice(-ORDERS_MAX))
}

async function pay({ id }) {
  const onUnknown = (code) => showStatus(words().repeating(code, id))
  const { body, code } = await postUntilKnown(`${pathOf(id)}/payment`, undefined, onUnknown)
  if (code === undefined) setStatus(id, body.status)
  showStatus(code === undefined ? words()[body.status] : words().failedWith(code))
}

async function refresh(id) {
  const { body, status } = await send('GET', pathOf(id))
  if (status === 200) setStatus(id, body.status)
  // The order belongs to an earlier run of the shop. After any other failure, the next poll follows.
  else if (status === 404) setOrders(orders.filter((order) => order.id !== id))
}

/** Changes only an open order, so that a poll that the payment has overtaken does not undo it. */
function setStatus(id, status) {
  setOrders(orders.map((order) => (order.id === id && isOpen(order) ? { ...order, status } : order)))
}

function setOrders(next) {
  orders = next
  save('unpaid', orders)
  showUnpaid()
}

function isOpen({ status }) {
  return OPEN_STATUSES.includes(status)
}

function pathOf(id) {
  return `/orders/${encodeURIComponent(id)}`
}

function makeOrder(order) {
  const text = element('span')
  const button = element('button', { type: 'button' })
  button.addEventListener('click', () => void pay(order))
  const node = element('li', { class: 'unpaid' }, text, button)
  return {
    node,
    update({ item, status, payByMs }) {
      const seconds = Math.max(0, Math.ceil((payByMs - Date.now()) / 1000))
      const progress = status === 'unpaid' ? words().unpaidFor(seconds) : words()[status]
      setText(text, `${words().itemName(item)} · ${progress}`)
      setText(button, words().pay)
      button.hidden = status !== 'unpaid'
    },
  }
}
