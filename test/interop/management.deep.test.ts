// Sends the same requests to fenbu's management API and to that of RabbitMQ 4.2, and compares the replies.
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type FenbuServer, startServer } from '../../src/server/index.ts'
import { channelAt } from '../server/admin/api.ts'
import { REQUESTS, send } from './management-requests.ts'
import { type RealRabbitMq, startRealRabbitMq } from './real-rabbitmq.ts'

/** Each of these is stated in docs/reference/compatibility.md. */
const KNOWN_DIFFERENCES = [
  expect.stringMatching(/^GET cluster-name name: .*, not fenbu$/),
  'GET health/checks/node-is-quorum-critical: 200, not 404',
  'PUT users/no-tags: 400, not 201',
  'GET queues/shop: 401, not 404',
  'PUT queues/%2F/app.one: 401, not 404',
  'GET queues/shop/bodiless durable: false, not true',
  expect.stringContaining('GET bindings/shop/e/amq.headers/q/quorum 0 properties_key: '),
  'POST queues/shop/orders/get 1 properties: array, not object',
  'GET exchanges/shop?columns=name,type,durable,internal: 10 entries, not 9',
]

/** Fields whose values are names, versions or times of the particular server. */
const OWN_VALUES = /^(cluster_state|node|product_.*|rabbit(mq)?_version)$/

let rabbit: RealRabbitMq
let fenbu: FenbuServer
beforeAll(async () => {
  rabbit = await startRealRabbitMq(true, 'conda')
  fenbu = await startServer({ temporary: true, port: 0, only: ['mq'], managementPort: 0 })
}, 300_000)
afterAll(() => Promise.all([rabbit?.stop(), fenbu?.close()]))

const ask = ({ managementPort }, request) => send(`http://127.0.0.1:${managementPort}`, request)
const isObject = (value) => typeof value === 'object' && value !== null
const typeOf = (value) => (Array.isArray(value) ? 'array' : value === null ? 'null' : typeof value)
const identity = (entry) => `${[entry.source, entry.destination, entry.routing_key]}`

/** Lists the differences in the fields that both replies have. With `byType`, only their types must agree. */
function differences(real, ours, path, byType = false) {
  if (typeOf(real) !== typeOf(ours)) return [`${path}: ${typeOf(real)}, not ${typeOf(ours)}`]
  if (!isObject(real)) return byType || real === ours ? [] : [`${path}: ${real}, not ${ours}`]
  if (Array.isArray(real) && !byType && real.length !== ours.length)
    return [`${path}: ${real.length} entries, not ${ours.length}`]
  // Bindings and definitions have no specified order.
  if (Array.isArray(real) && (real[0]?.source !== undefined || /definitions/.test(path)))
    for (const list of [real, ours])
      list.sort((a, b) => `${a.name}${identity(a)}`.localeCompare(`${b.name}${identity(b)}`))
  return Object.keys(ours)
    .filter((key) => key in real && !OWN_VALUES.test(key))
    .flatMap((key) => differences(real[key], ours[key], `${path} ${key}`, byType))
}

it('answers as RabbitMQ does, except for the documented differences', async () => {
  const found = []
  for (const request of REQUESTS) {
    const [real, ours] = [await ask(rabbit, request), await ask(fenbu, request)]
    const name = `${request[0]} ${request[1]}`
    if (real.status !== ours.status) found.push(`${name}: ${real.status}, not ${ours.status}`)
    else if (real.status < 400) found.push(...differences(real.body, ours.body, name))
    else if (real.status === 400) found.push(...differences(real.body.error, ours.body.error, name))
  }
  expect(found).toEqual(KNOWN_DIFFERENCES)
})

it('has the statistics of RabbitMQ, with the same types and totals', async () => {
  const channels = [await channelAt(rabbit.port), await channelAt(fenbu.port)]
  for (const channel of channels) {
    await channel.call('queue.declare', { queue: 'live', durable: true })
    await channel.call('basic.consume', { queue: 'live', consumerTag: 'mine' })
  }
  const both = async (path) =>
    (await Promise.all([rabbit, fenbu].map((server) => ask(server, ['GET', path])))).map(({ body }) => body)
  const stats = async () => (await both('queues/%2F/live')).map((queue) => queue.message_stats)
  const PATIENT = { timeout: 60_000, interval: 250 }
  let count = 0
  await expect
    .poll(async () => {
      count++
      for (const channel of channels) {
        channel.publish('', 'live', 'HHKB')
        await channel.message()
        channel.send('basic.ack', { deliveryTag: count, multiple: false })
      }
      return (await stats()).every(
        (one) => one?.publish_details?.rate > 0 && one.deliver_get_details?.rate > 0,
      )
    }, PATIENT)
    .toBe(true)
  const totals = { publish: count, deliver: count, deliver_get: count, ack: count, redeliver: 0, get: 0 }
  await expect.poll(stats, PATIENT).toMatchObject([totals, totals])
  const [real, ours] = await stats()
  expect(Object.keys(ours).sort()).toEqual(Object.keys(real).sort())
  for (const path of [
    'overview',
    'queues',
    'queues/%2F/live',
    'connections',
    'channels',
    'consumers',
    'nodes',
    'vhosts',
  ])
    expect(differences(...(await both(path)), path, true)).toEqual([])
}, 180_000)
