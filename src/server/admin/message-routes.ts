// Publishing, getting and purging messages.
import { isUtf8 } from 'node:buffer'
import { type MessageProperties, PROPERTIES } from '../../protocols/amqp/index.ts'
import { type Call, type ManagementResponse, NO_CONTENT, ok, type Route } from './call.ts'
import { choice, type Fields, fieldsOf, integer, invalid, shortText, table, text } from './json.ts'
import { withChannel } from './local-channel.ts'
import { exchangeOf, queueOf } from './topology-routes.ts'

/** A `get` returns no further message once the bodies have this size. */
const GET_BYTES_MAX = 32 * 2 ** 20
const GET_COUNT_MAX = 50_000
const ACK_MODES = [
  'ack_requeue_true',
  'ack_requeue_false',
  'reject_requeue_true',
  'reject_requeue_false',
] as const

export const MESSAGE_ROUTES: readonly Route[] = [
  ['POST exchanges/:vhost/:name/publish', publish],
  ['POST queues/:vhost/:name/get', get],
  ['DELETE queues/:vhost/:name/contents', purge],
]

function publish(call: Call): Promise<ManagementResponse> {
  const fields = call.fields()
  const { name, isInternal } = exchangeOf(call)
  if (isInternal) throw invalid(`cannot publish to internal exchange '${name}' in vhost '${call.path.vhost}'`)
  const routingKey = shortText(fields, 'routing_key')
  const properties = readProperties(fieldsOf(fields['properties'] ?? {}, "'properties'"))
  const payload = text(fields, 'payload')
  const isBase64 = choice(fields, 'payload_encoding', ['string', 'base64'], 'string') === 'base64'
  if (isBase64 && /[^\w\s+/=-]/.test(payload)) throw invalid("'payload' is not base64")
  const body = Buffer.from(payload, isBase64 ? 'base64' : 'utf8')
  return withChannel(call, async (channel) =>
    ok({ routed: await channel.publish(name, routingKey, properties, body) }),
  )
}

function get(call: Call): Promise<ManagementResponse> {
  const fields = call.fields()
  const queue = queueOf(call).name
  const count = integer(fields, 'count', 1, 0, GET_COUNT_MAX)
  const truncate = integer(fields, 'truncate', 2 ** 31, 0, 2 ** 31)
  const mode = choice(fields, 'ackmode', ACK_MODES)
  const encoding = choice(fields, 'encoding', ['auto', 'base64'], 'auto')
  return withChannel(call, async (channel) => {
    const messages: Fields[] = []
    for (let bytes = 0; messages.length < count && bytes < GET_BYTES_MAX; ) {
      const reply = await channel.call('basic.get', { queue })
      if (reply.name !== 'basic.get-ok') break
      const body = Buffer.concat(reply.body)
      const shown = body.subarray(0, truncate)
      const isText = encoding === 'auto' && isUtf8(shown)
      bytes += body.length
      messages.push({
        payload_bytes: body.length,
        redelivered: reply.fields.redelivered,
        exchange: reply.fields.exchange,
        routing_key: reply.fields.routingKey,
        message_count: reply.fields.messageCount,
        properties: Object.fromEntries(
          Object.entries(reply.properties).map(([key, value]) => [snakeCase(key), value]),
        ),
        payload: shown.toString(isText ? 'utf8' : 'base64'),
        payload_encoding: isText ? 'string' : 'base64',
      })
    }

    // The response is built before the messages are removed, so that they stay if it exhausts the heap.
    const response = ok(messages)
    if (messages.length > 0 && mode.endsWith('_false')) {
      channel.send(mode === 'ack_requeue_false' ? 'basic.ack' : 'basic.nack', {
        deliveryTag: messages.length,
        multiple: true,
      })
      await call.change((track) => {
        call.broker.journal.whenWritten(track())
        call.broker.schedule()
      })
    }
    return response
  })
}

function purge(call: Call): Promise<ManagementResponse> {
  const queue = queueOf(call).name
  return withChannel(call, (channel) => channel.call('queue.purge', { queue }).then(() => NO_CONTENT))
}

function readProperties(fields: Fields): MessageProperties {
  const properties: Record<string, unknown> = {}
  for (const [name, type] of Object.entries(PROPERTIES)) {
    const key = snakeCase(name)
    if (fields[key] === undefined || fields[key] === null) continue
    if (type === 'table') properties[name] = table(fields, key)
    else if (type === 'shortstr') properties[name] = shortText(fields, key)
    else properties[name] = integer(fields, key, 0, 0, type === 'octet' ? 255 : Number.MAX_SAFE_INTEGER)
  }
  return properties
}

function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}
