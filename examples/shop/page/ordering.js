import { element, find, setText, showList } from './dom.js'
import { addUnpaid, PAY_WITHIN_SECONDS } from './pay-later.js'
import { postUntilKnown, sleep } from './requests.js'
import { showStatus } from './status.js'
import { load, save } from './tab-storage.js'
import { words } from './words.js'

const MANY = 20
/** Number of orders that this page has in flight. */
const CUSTOMERS = 4
const CUSTOMER_PAUSE_MS = 600

/** The path of each button that places one order, by the button's id. */
const PATHS = {
  buy: '/orders',
  'buy-later': '/orders?async',
  'pay-later': `/orders?later=${PAY_WITHIN_SECONDS}`,
}

const ware = find('#ware')
const customers = find('#customers')
/** The requests of those buttons that have no result yet. They survive a reload, since each may have placed its order. */
const openRequests = new Set(load('requests'))
/** Stops the simulated customers. Undefined while there are none. */
let traffic

export function startOrdering() {
  for (const [id, path] of Object.entries(PATHS))
    find(`#${id}`).addEventListener('click', () => orderOne(path, ware.value))
  find('#buy-many').addEventListener('click', () => void buyMany())
  customers.addEventListener('click', ({ detail: clicks }) => {
    if (clicks < 2) toggleTraffic()
  })
  for (const request of openRequests) {
    request.isUnknown = true
    void settle(request)
  }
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

/** While the outcome of an order is unknown, another click means that same order. */
function orderOne(path, item) {
  const same = [...openRequests].find((one) => one.isUnknown && one.path === path && one.item === item)
  if (same) return showStatus(words().stillUnknown(same.requestId))

  const request = { path, item, requestId: crypto.randomUUID(), isUnknown: false }
  openRequests.add(request)
  save('requests', [...openRequests])
  void settle(request)
}

/** Sends an open request until its outcome is known, and shows that. */
async function settle(request) {
  const { path, item, requestId } = request
  const onUnknown = (code) => {
    request.isUnknown = true
    showStatus(words().repeating(code, requestId))
  }
  const reply = await postUntilKnown(path, { item, requestId }, onUnknown, request.isUnknown)
  if (reply.body.status === 'unpaid') addUnpaid(reply.body)
  openRequests.delete(request)
  save('requests', [...openRequests])
  showStatus(describeResult(reply))
}

function describeResult({ body: order, status, headers, code }) {
  if (code !== undefined) return words().refused(code)
  if (status === 202) return words().acceptedAs(order.id)
  if (order.status === 'unpaid') return words().payWithin(PAY_WITHIN_SECONDS)
  if (order.status !== 'confirmed') return words().refused(words()[order.status])
  return words().bought(headers.get('x-served-by'), Number(headers.get('x-attempts')))
}

async function buyMany() {
  const item = ware.value
  let wanted = MANY
  /** The latest status or error code of each order. */
  const results = []
  const customer = async () => {
    while (wanted > 0) {
      const number = MANY - wanted--
      const record = (result) => {
        results[number] = result
        showStatus(describeResults(results))
      }
      const { body, code } = await buy(item, () => record('unknown'))
      record(code ?? body.status)
    }
  }
  await Promise.all(Array.from({ length: CUSTOMERS }, customer))
}

/** Counts statuses and error codes: "18 confirmed, 2 sold out". */
export function describeResults(results) {
  const counts = new Map()
  for (const result of results.filter(Boolean)) counts.set(result, (counts.get(result) ?? 0) + 1)
  return words().list(
    [...counts].map(([result, count]) =>
      words().counted(count, words()[result] ?? words().failedWith(result)),
    ),
  )
}

/** Starts or stops simulated customers, who order random items while the page is visible. */
function toggleTraffic() {
  traffic?.abort()
  traffic = traffic ? undefined : new AbortController()
  translateCustomers()
  if (traffic) for (let n = 0; n < CUSTOMERS; n++) void runCustomer(n, traffic.signal)
}

async function runCustomer(n, signal) {
  await sleep((n * CUSTOMER_PAUSE_MS) / CUSTOMERS)
  while (!signal.aborted) {
    const { options } = ware
    if (!document.hidden) await buy(options[Math.floor(Math.random() * options.length)].value)
    await sleep(CUSTOMER_PAUSE_MS)
  }
}

function translateCustomers() {
  customers.dataset.word = traffic ? 'customersStop' : 'customers'
  setText(customers, words()[customers.dataset.word])
  customers.setAttribute('aria-pressed', String(traffic !== undefined))
}

/** The order of a simulated customer, who also repeats it with the same request id. */
function buy(item, onUnknown = () => undefined) {
  return postUntilKnown(PATHS.buy, { item, requestId: crypto.randomUUID() }, onUnknown)
}
