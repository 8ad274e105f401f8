import { element, find, setAttribute, setText, showList } from './dom.js'
import { describeResults } from './ordering.js'
import { send } from './requests.js'
import { load, save } from './tab-storage.js'
import { words } from './words.js'

const POLL_MS = 2_000

const status = find('#shopper-status')
/** The last known session. It stays on the page while the gateway or the servers are down. */
let shopper = { user: null, cart: [] }
let visitors = null
let isReachable = true
let isCheckingOut = false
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
  find('#checkout').addEventListener('click', () => void checkOut())
  find('#add').addEventListener('click', () => {
    const item = find('#ware').value
    const inCart = () => shopper.cart.find((line) => line.item === item)?.quantity ?? 0
    if (item !== '') act('PUT', pathOf(item), () => ({ quantity: inCart() + 1 }))
  })
  void pollSession()
  // A reload of this tab is not a new visitor.
  void pollVisitors(!load('counted'))
  save('counted', true)
}

export function showShopper() {
  const { user, cart } = shopper
  find('#login').hidden = user !== null
  find('#account').hidden = user === null
  find('#empty-cart').hidden = cart.length > 0
  find('#checkout').disabled = cart.length === 0 || isCheckingOut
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
  void request(method, path, bodyOf, ({ code }) => {
    message = () => (code === undefined ? '' : describeFailure(path, code))
  })
}

function describeFailure(path, code) {
  return path === '/session' && code === 'SHOP_INVALID' ? words().invalidName : words().failedWith(code)
}

async function checkOut() {
  isCheckingOut = true
  showShopper()
  await request('POST', '/checkout', undefined, (reply) => {
    isCheckingOut = false
    message = () => describeCheckout(reply)
  })
}

/** An error may come after some lines of the cart were ordered. The others keep their request ids. */
function describeCheckout({ body, code, isUnknown }) {
  if (code === undefined) return describeResults(body.orders.map((order) => order.status))
  if (code === 'HTTP_NOT_LOGGED_IN') return words().logInFirst
  return words().checkOutAgain(isUnknown ? words().unknownAfter(code) : code)
}

async function pollSession() {
  if (!document.hidden) await request('GET', '/session')
  setTimeout(pollSession, POLL_MS)
}

/** The visit is sent once, since an increment whose result is unknown may have been counted. */
async function pollVisitors(isNewVisit) {
  if (isNewVisit || !document.hidden) {
    const { body } = await send(isNewVisit ? 'POST' : 'GET', '/visitors')
    visitors = body.visitors ?? visitors
    showShopper()
  }
  setTimeout(pollVisitors, POLL_MS, false)
}

function request(method, path, bodyOf, onReply) {
  lastRequest = lastRequest.then(async () => {
    const reply = await send(method, path, bodyOf?.())
    isReachable = reply.status !== undefined && reply.code !== 'SESSION_STORE_UNAVAILABLE'
    if (reply.body.cart) shopper = reply.body
    onReply?.(reply)
    showShopper()
  })
  return lastRequest
}

function pathOf(item) {
  return `/cart/${encodeURIComponent(item)}`
}
