import { element, find, setText, showList } from './dom.js'
import { words } from './words.js'

const MANY = 20
/** Number of orders that this page has in flight. */
const CUSTOMERS = 4
const CUSTOMER_PAUSE_MS = 600

const ware = find('#ware')
const said = find('#said')
const customers = find('#customers')
let isTrafficOn = false

export function startOrdering() {
  find('#buy').addEventListener('click', () => void buyOne())
  find('#buy-later').addEventListener('click', () => void buyLater())
  find('#buy-many').addEventListener('click', () => void buyMany())
  customers.addEventListener('click', () => void toggleTraffic())
}

export function showCatalogue({ catalogue }) {
  const price = new Intl.NumberFormat('zh-CN', { style: 'currency', currency: 'CNY' })
  showList(
    ware,
    catalogue,
    ({ item }) => item,
    ({ item }) => {
      const node = element('option', { value: item })
      return {
        node,
        update: ({ priceFen }) => setText(node, `${words().itemName(item)}  ${price.format(priceFen / 100)}`),
      }
    },
  )
  translateCustomers()
}

/** Shows the result of the user's last action. */
export function showStatus(text) {
  said.textContent = text
}

async function buyOne() {
  const { order, instance, attempts, code } = await buy(ware.value)
  showStatus(code === undefined ? words().bought(instance, attempts) : words().refused(code))
  return order
}

/** Places an asynchronous order. The order list shows its progress. */
async function buyLater() {
  const { order, code } = await buy(ware.value, '/orders?async')
  showStatus(code === undefined ? words().acceptedAs(order.id) : words().refused(code))
}

async function buyMany() {
  let wanted = MANY
  const count = { confirmed: 0, other: 0 }
  const customer = async () => {
    while (wanted-- > 0) {
      const { code } = await buy(ware.value)
      if (code === undefined) count.confirmed++
      else count.other++
      showStatus(words().many(count.confirmed, count.other))
    }
  }
  await Promise.all(Array.from({ length: CUSTOMERS }, customer))
}

/** Starts or stops simulated customers, who order random items while the page is visible. */
async function toggleTraffic() {
  isTrafficOn = !isTrafficOn
  translateCustomers()
  const customer = async (n) => {
    await sleep((n * CUSTOMER_PAUSE_MS) / CUSTOMERS)
    while (isTrafficOn) {
      const { options } = ware
      if (!document.hidden) await buy(options[Math.floor(Math.random() * options.length)].value)
      await sleep(CUSTOMER_PAUSE_MS)
    }
  }
  if (isTrafficOn) await Promise.all(Array.from({ length: CUSTOMERS }, (_, n) => customer(n)))
}

function translateCustomers() {
  customers.dataset.word = isTrafficOn ? 'customersStop' : 'customers'
  setText(customers, words()[customers.dataset.word])
  customers.setAttribute('aria-pressed', String(isTrafficOn))
}

/** Never throws: `code` describes a failure. */
export async function buy(item, path = '/orders') {
  try {
    const response = await fetch(path, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ item }),
    })
    const body = await response.json()
    return {
      order: body,
      instance: response.headers.get('x-served-by') ?? '',
      attempts: Number(response.headers.get('x-attempts') ?? 1),
      code: response.ok ? undefined : (body.error?.code ?? words()[body.status] ?? String(response.status)),
    }
  } catch {
    return { code: words().unreachable }
  }
}

function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
