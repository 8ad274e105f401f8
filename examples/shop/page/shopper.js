import { element, find, setAttribute, setText, showList } from './dom.js'
import { words } from './words.js'

const POLL_MS = 2_000
const COUNTED_KEY = 'fenbu-shop-counted'

const status = find('#shopper-status')
/** The last known session. It stays on the page while the gateway or the servers are down. */
let shopper = { user: null, cart: [] }
let visitors = null
let isReachable = true
/** Returns the result of the last action in the current language. */
let message = () => ''
/** Requests run one after the other, so that a slow poll cannot show an older session. */
let lastRequest = Promise.resolve()

export function startShopper() {
  find('#login').addEventListener('submit', (event) => {
    event.preventDefault()
    act('POST', '/session', () => ({ name: find('#name').value }))
  })
  find('#logout').addEventListener('click', () => act('DELETE', '/session'))
  find('#checkout').addEventListener('click', () => act('POST', '/checkout'))
  find('#add').addEventListener('click', () => {
    const item = find('#ware').value
    const inCart = () => shopper.cart.find((line) => line.item === item)?.quantity ?? 0
    if (item !== '') act('PUT', pathOf(item), () => ({ quantity: inCart() + 1 }))
  })
  void pollSession()
  void pollVisitors(!wasCounted())
}

export function showShopper() {
  const { user, cart } = shopper
  find('#login').hidden = user !== null
  find('#account').hidden = user === null
  find('#empty-cart').hidden = cart.length > 0
  find('#checkout').disabled = cart.length === 0
  setText(find('#user'), user === null ? '' : words().loggedInAs(user))
  setText(find('#visitors'), visitors === null ? '' : words().visitors(visitors))
  setText(status, isReachable ? message() : words().sessionUnavailable)
  setAttribute(status, 'class', isReachable ? 'quiet' : 'note')
  showList(
    find('#cart'),
    cart,
    ({ item }) => item,
    ({ item }) => {
      const node = element('button', {
        type: 'button',
        class: 'cart-line',
        click: () => act('DELETE', pathOf(item)),
      })
      return {
        node: element('li', {}, node),
        update({ quantity }) {
          setText(node, `${words().itemName(item)} × ${quantity}`)
          setAttribute(node, 'title', words().removeFromCart)
        },
      }
    },
  )
}

function act(method, path, bodyOf) {
  void request(method, path, bodyOf, ({ error, orders }) => {
    message = () => {
      if (error) return error.code === 'HTTP_NOT_LOGGED_IN' ? words().logInFirst : words().refused(error.code)
      const confirmed = orders?.filter((order) => order.status === 'confirmed').length
      return orders ? words().many(confirmed, orders.length - confirmed) : ''
    }
  })
}

async function pollSession() {
  if (!document.hidden) await request('GET', '/session')
  setTimeout(pollSession, POLL_MS)
}

/** The visit is sent once, since an increment whose result is unknown may have been counted. */
async function pollVisitors(isNewVisit) {
  if (isNewVisit || !document.hidden) {
    const body = await send(isNewVisit ? 'POST' : 'GET', '/visitors')
    visitors = body.visitors ?? visitors
    showShopper()
  }
  setTimeout(pollVisitors, POLL_MS, false)
}

function request(method, path, bodyOf, onReply) {
  lastRequest = lastRequest.then(async () => {
    const body = await send(method, path, bodyOf?.())
    isReachable = body.error?.code !== 'SESSION_STORE_UNAVAILABLE' && !body.isUnreachable
    if (body.cart) shopper = body
    onReply?.(body)
    showShopper()
  })
  return lastRequest
}

async function send(method, path, body) {
  try {
    const init = { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    return await (await fetch(path, init)).json()
  } catch {
    return { isUnreachable: true }
  }
}

/** A reload of this tab is not a new visitor. */
function wasCounted() {
  try {
    const isCounted = sessionStorage.getItem(COUNTED_KEY) !== null
    sessionStorage.setItem(COUNTED_KEY, '')
    return isCounted
  } catch {
    return false
  }
}

function pathOf(item) {
  return `/cart/${encodeURIComponent(item)}`
}
