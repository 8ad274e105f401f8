// Handlers and serializers that were written for `Transport.RMQ` use the properties of a message in the form of amqplib.
import type { FieldTable, FieldValue, MessageProperties } from '../../mq/index.ts'
import { tableOption } from '../../mq/internal.ts'
import { WHERE } from './options.ts'

/** The options of amqplib's `sendToQueue`. */
export interface PublishOptions extends Omit<MessageProperties, 'headers' | 'expiration' | 'deliveryMode'> {
  readonly headers?: object
  readonly expiration?: string | number
  readonly persistent?: boolean
  readonly deliveryMode?: boolean | number
  readonly CC?: string | string[]
  readonly BCC?: string | string[]
}

/** `headers` is always present, as it is in a message of Nest's client. */
export function amqplibPropertiesOf(properties: MessageProperties): Record<string, unknown> {
  return { ...properties, headers: properties.headers?.size ? objectOf(properties.headers) : {} }
}

/** Throws `OPTION_INVALID` for a header that AMQP cannot carry. */
export function propertiesOf({
  headers,
  expiration,
  deliveryMode,
  persistent = deliveryMode === true || deliveryMode === 2,
  CC,
  BCC,
  ...others
}: PublishOptions): MessageProperties {
  const fields = fieldsOf({ ...headers, ...(CC && { CC: [CC].flat() }), ...(BCC && { BCC: [BCC].flat() }) })
  return {
    ...others,
    headers: tableOption(WHERE, 'headers', Object.fromEntries(fields)),
    ...(expiration !== undefined && { expiration: String(expiration) }),
    ...(persistent && { deliveryMode: 2 }),
  }
}

function objectOf(table: FieldTable): Record<string, unknown> {
  return Object.fromEntries(Array.from(table, ([name, value]) => [name, amqplibValueOf(value)]))
}

function amqplibValueOf(value: FieldValue): unknown {
  if (typeof value === 'bigint') return Number(value)
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(amqplibValueOf)
  if (value instanceof Map) return objectOf(value)
  return 'timestamp' in value
    ? { '!': 'timestamp', value: value.timestamp }
    : Buffer.from(value as Uint8Array)
}

function fieldsOf(object: object): [string, unknown][] {
  return Object.entries(object).map(([name, value]) => [name, fieldOf(value)])
}

function fieldOf(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return value
  // This is amqplib's notation for a value with an explicit type.
  if ('!' in value && 'value' in value)
    return value['!'] === 'timestamp' ? { timestamp: value.value } : fieldOf(value.value)
  return Array.isArray(value) ? value.map(fieldOf) : new Map(fieldsOf(value))
}
