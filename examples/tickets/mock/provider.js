// A mock provider of payments and mail, which keeps its records in memory. It fails a third of the payment requests, half of them
// after they have taken effect. The card `declined` is declined, and the webhook of the card `late` comes only after its refund.
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

/** `deliver` posts a webhook and returns the status of the answer. `beforeAnswer` may delay the answer to a request. */
export function createProvider({ deliver, beforeAnswer }) {
  const records = { requests: 0, failures: 0, charges: [], mails: [] }
  const refundedOrders = new Set()
  const doneKeys = new Set()
  const failuresByKey = new Map()

  const routes = {
    '/charges'({ order, cents, card }) {
      // The refund has overtaken this request.
      if (refundedOrders.has(order)) return
      const charge = { order, cents, card, state: card === 'declined' ? 'declined' : 'captured' }
      records.charges.push(charge)
      if (card !== 'late') void notify(order, charge.state)
    },
    '/refunds'({ order }) {
      refundedOrders.add(order)
      const charge = records.charges.find((each) => each.order === order && each.state === 'captured')
      if (charge === undefined) return
      charge.state = 'refunded'
      if (charge.card === 'late') void notify(order, 'captured')
    },
    '/mails': (mail) => records.mails.push(mail),
  }

  /** Delivers the webhook twice, as a real provider may, and repeats it while the gateway is down. */
  async function notify(order, outcome) {
    let deliveries = 0
    while (deliveries < 2 && server.listening) {
      const status = await deliver({ order, outcome }).catch(() => 503)
      if (status < 500) deliveries++
      else await sleep(500)
    }
  }

  /** No request fails more than twice, so that the backoff stays short. */
  function shouldFail(key) {
    const failures = failuresByKey.get(key) ?? 0
    records.requests++
    if (failures === 2 || (records.failures + 1) * 3 > records.requests) return false
    failuresByKey.set(key, failures + 1)
    records.failures++
    return true
  }

  async function answer(request) {
    const { url: path, headers } = request
    const key = headers['idempotency-key']
    if (!Object.hasOwn(routes, path)) return 404
    const body = await json(request)

    const fails = path !== '/mails' && shouldFail(key)
    if (fails && records.failures % 2 === 0) return 503
    if (!doneKeys.has(key)) routes[path](body)
    doneKeys.add(key)
    await beforeAnswer(path, body)
    return fails ? 500 : 204
  }

  const server = createServer(async (request, response) => {
    response.writeHead(await answer(request).catch(() => 400)).end()
  })
  return { server, records }
}
