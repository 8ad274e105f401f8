import { ByteWriter } from '../../bytes/index.ts'
import {
  EMPTY_TABLE,
  type FieldTable,
  type FieldValue,
  FRAME_BYTES_MAX,
  FRAME_BYTES_MIN,
  type MethodFields,
  mqError,
  writeTable,
} from '../core/index.ts'
import type { AuthMechanism } from './url-parameters.ts'

/** Who a client is, and what it would like. */
export interface Introduction {
  /** Shown by the broker's tools. */
  readonly name: string | undefined
  /** Undefined: whoever the certificate names, or else `guest`. */
  readonly user: string | undefined
  readonly password: string
  readonly hasCertificate: boolean
  /** Acceptable SASL mechanisms in order of preference; empty to choose by the credentials. */
  readonly mechanisms: readonly AuthMechanism[]
  readonly heartbeatSeconds: number
  /** Limits to negotiate; 0 for the client's own. */
  readonly channelMax: number
  readonly frameMax: number
}

const utf8 = new TextEncoder()
const text = new TextDecoder()

/** What this client can deal with; the names are RabbitMQ's. */
const CAPABILITIES: FieldTable = new Map(
  [
    'publisher_confirms',
    'basic.nack',
    'consumer_cancel_notify',
    'connection.blocked',
    'authentication_failure_close',
  ].map((name) => [name, true]),
)

/** Answers `connection.start`. Throws `MQ_…` for a server that this client cannot enter. */
export function introduce(
  { versionMajor, versionMinor, mechanisms }: MethodFields<'connection.start'>,
  who: Introduction,
): MethodFields<'connection.start-ok'> {
  if (versionMajor !== 0 || versionMinor !== 9)
    throw mqError('MQ_NOT_IMPLEMENTED', `the broker speaks AMQP ${versionMajor}-${versionMinor}, not 0-9-1`)
  const offered = text.decode(mechanisms).split(' ')
  const acceptable = acceptableMechanisms(who)
  const mechanism = acceptable.find((one) => offered.includes(one))
  if (mechanism === undefined)
    throw mqError(
      'MQ_ACCESS_REFUSED',
      `the broker offers the SASL mechanisms ${offered.join(', ')}, but the client needs ${acceptable.join(' or ')}`,
    )
  const properties: [string, FieldValue][] = [
    ['product', 'fenbu'],
    ['platform', 'Node.js'],
    ['capabilities', CAPABILITIES],
  ]
  if (who.name !== undefined) properties.push(['connection_name', who.name])
  return {
    clientProperties: new Map(properties),
    mechanism,
    response: saslResponse(mechanism, who),
    locale: 'en_US',
  }
}

/** Answers `connection.tune`: the smaller of what each side wants, where 0 is no limit (AMQP 0-9-1 §4.2.3). */
export function tuned(
  { channelMax, frameMax, heartbeat }: MethodFields<'connection.tune'>,
  wanted: Introduction,
): MethodFields<'connection.tune-ok'> {
  const frameBytesMax = smaller(smaller(frameMax, wanted.frameMax), FRAME_BYTES_MAX)
  if (frameBytesMax < FRAME_BYTES_MIN)
    throw mqError('MQ_SYNTAX_ERROR', `the broker wants frames of ${frameMax} bytes`)
  return {
    channelMax: smaller(channelMax, wanted.channelMax || CHANNELS_MAX),
    frameMax: frameBytesMax,
    heartbeat: smaller(heartbeat, wanted.heartbeatSeconds),
  }
}

/** The product that the broker says it is, such as `RabbitMQ 3.10.8`; ours says so beside what it is taken for. */
export function productOf(properties: FieldTable = EMPTY_TABLE): string {
  const own = properties.get('fenbu')
  if (typeof own === 'string') return `fenbu ${own}`
  const words = [properties.get('product'), properties.get('version')]
  return words.filter((word) => typeof word === 'string').join(' ')
}

const CHANNELS_MAX = 2047

function acceptableMechanisms({ mechanisms, user, hasCertificate }: Introduction): readonly AuthMechanism[] {
  if (mechanisms.length > 0) return mechanisms
  return user === undefined && hasCertificate ? ['EXTERNAL', 'PLAIN', 'AMQPLAIN'] : ['PLAIN', 'AMQPLAIN']
}

function saslResponse(mechanism: AuthMechanism, who: Introduction): Uint8Array {
  if (mechanism === 'EXTERNAL') return new Uint8Array(0)
  const [user, password] = who.user === undefined ? ['guest', 'guest'] : [who.user, who.password]
  if (mechanism === 'PLAIN') return utf8.encode(`\0${user}\0${password}`)
  const writer = new ByteWriter()
  writeTable(writer, new Map(Object.entries({ LOGIN: user, PASSWORD: password })))
  // AMQPLAIN is a field table without its length prefix.
  return writer.take().subarray(4)
}

function smaller(a: number, b: number): number {
  return a === 0 || b === 0 ? Math.max(a, b) : Math.min(a, b)
}
