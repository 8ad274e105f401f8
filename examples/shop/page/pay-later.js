import { element, find, setText, showList } from './dom.js'
import { buy, showStatus } from './ordering.js'
import { words } from './words.js'

/** Short, so that a visitor can watch an order being cancelled. */
const PAY_WITHIN_SECONDS = 15
const POLL_MS = 1_000
const ORDERS_MAX = 5
const OPEN_STATUSES = ['unpaid', 'cancelling']

/** The latest orders that this page has placed to be paid later. */
let orders = []

export function startPayLater() {
  find('#pay-later').addEventListener('click', () => void place())
}

export function showUnpaid() {
  showList(find('#unpaid'), orders, ({ id }) => id, makeOrder)
}

async function place() {
  const payByMs = Date.now() + PAY_WITHIN_SECONDS * 1000
  const { order, code } = await buy(find('#ware').value, `/orders?later=${PAY_WITHIN_SECONDS}`)
  showStatus(code === undefined ? words().payWithin(PAY_WITHIN_SECONDS) : words().refused(code))
  if (code !== undefined) return
  order.payByMs = payByMs
  orders = [...orders, order].slice(-ORDERS_MAX)
  showUnpaid()
  while (orders.includes(order) && OPEN_STATUSES.includes(order.status)) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
    // After a failed request the next one follows.
    if (!document.hidden) await refresh(order, 'GET', '')
  }
}

async function pay(order) {
  const code = await refresh(order, 'POST', '/payment')
  showStatus(code ?? words()[order.status])
}

/** Takes the order's status from a response. Returns the reason if there is none. */
async function refresh(order, method, path) {
  try {
    const response = await fetch(`/orders/${encodeURIComponent(order.id)}${path}`, { method })
    const { status, error } = await response.json()
    if (error) return error.code
    // A poll that the payment has overtaken must not undo it.
    if (OPEN_STATUSES.includes(order.status)) order.status = status
    showUnpaid()
    return undefined
  } catch {
    return words().unreachable
  }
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
