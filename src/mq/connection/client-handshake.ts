import { ByteWriter } from '../../platform/bytes/index.ts'
import {
  EMPTY_TABLE,
  type FieldTable,
  type FieldValue,
  FRAME_BYTES_MAX,
  FRAME_BYTES_MIN,
  FREQUENT_HEARTBEATS,
  type MethodFields,
  mqError,
  writeTable,
} from '../../protocols/amqp/index.ts'
import type { AuthMechanism } from './url-parameters.ts'

/** Credentials and preferences that the client presents in the connection handshake. */
export interface HandshakeSettings {
  /** Connection name, shown by the broker's management tools. */
  readonly name: string | undefined
  /** Undefined to log in with the client certificate, or else as `guest`. */
  readonly user: string | undefined
  readonly password: string
  readonly hasCertificate: boolean
  /** Acceptable SASL mechanisms in order of preference; empty to choose by the credentials. */
  readonly mechanisms: readonly AuthMechanism[]
  readonly heartbeatSeconds: number
  /** True if the URL names several hosts, so that leaving a silent one can help. */
  readonly hasOtherHosts: boolean
  /** Limits to negotiate; 0 for the client's own. */
  readonly channelMax: number
  readonly frameMax: number
}

const utf8 = new TextEncoder()
const text = new TextDecoder()

/** Protocol extensions that this client supports, by RabbitMQ's names. */
const CAPABILITIES: FieldTable = new Map(
  [
    'publisher_confirms',
    'basic.nack',
    'consumer_cancel_notify',
    'connection.blocked',
    'authentication_failure_close',
  ].map((name) => [name, true]),
)

/** Builds the reply to `connection.start`. Throws `MQ_…` if no protocol version or SASL mechanism matches. */
export function startOk(
  { versionMajor, versionMinor, mechanisms, serverProperties }: MethodFields<'connection.start'>,
  settings: HandshakeSettings,
): MethodFields<'connection.start-ok'> {
  if (versionMajor !== 0 || versionMinor !== 9)
    throw mqError('MQ_NOT_IMPLEMENTED', `the broker uses AMQP ${versionMajor}-${versionMinor}, not 0-9-1`)
  const offered = text.decode(mechanisms).split(' ')
  const acceptable = acceptableMechanisms(settings)
  const mechanism = acceptable.find((one) => offered.includes(one))
  if (mechanism === undefined)
    throw mqError(
      'MQ_ACCESS_REFUSED',
      `the broker offers the SASL mechanisms ${offered.join(', ')}, but the client needs ${acceptable.join(' or ')}`,
    )
  const properties: [string, FieldValue][] = [
    ['product', 'fenbu'],
    ['platform', 'Node.js'],
    [
      'capabilities',
      failsOverEarly(serverProperties, settings)
        ? new Map([...CAPABILITIES, [FREQUENT_HEARTBEATS, true]])
        : CAPABILITIES,
    ],
  ]
  if (settings.name !== undefined) properties.push(['connection_name', settings.name])
  return {
    clientProperties: new Map(properties),
    mechanism,
    response: saslResponse(mechanism, settings),
    locale: 'en_US',
  }
}

/**
 * Builds the reply to `connection.tune`: the lower of both sides' values, where 0 means no limit (AMQP 0-9-1 4.2.3).
 */
export function tuneOk(
  { channelMax, frameMax, heartbeat }: MethodFields<'connection.tune'>,
  wanted: HandshakeSettings,
): MethodFields<'connection.tune-ok'> {
  const frameBytesMax = smaller(smaller(frameMax, wanted.frameMax), FRAME_BYTES_MAX)
  if (frameBytesMax < FRAME_BYTES_MIN)
    throw mqError(
      'MQ_SYNTAX_ERROR',
      `the broker requires frames of ${frameMax} bytes; the minimum is ${FRAME_BYTES_MIN}`,
    )
  return {
    channelMax: smaller(channelMax, wanted.channelMax || CHANNELS_MAX),
    frameMax: frameBytesMax,
    heartbeat: smaller(heartbeat, wanted.heartbeatSeconds),
  }
}

/**
 * The broker's product and version, such as `RabbitMQ 3.10.8`. fenbu's broker reports its own in a separate property.
 */
export function productOf(properties: FieldTable = EMPTY_TABLE): string {
  const own = properties.get('fenbu')
  if (typeof own === 'string') return `fenbu ${own}`
  const words = [properties.get('product'), properties.get('version')]
  return words.filter((word) => typeof word === 'string').join(' ')
}

/** The number of members that a fenbu broker reports; undefined for other brokers. */
export function replicasOf(properties: FieldTable = EMPTY_TABLE): number | undefined {
  const replicas = properties.get('fenbu_replicas')
  if (typeof replicas === 'number') return replicas
  return properties.has('fenbu') ? 1 : undefined
}

/**
 * True for a fenbu cluster that can send frequent heartbeats, if the client knows another member. Leaving requeues the
 * unacknowledged messages, which would be in vain if a single address led to the same member again.
 */
export function failsOverEarly(properties: FieldTable, { hasOtherHosts }: HandshakeSettings): boolean {
  return hasOtherHosts && properties.get(FREQUENT_HEARTBEATS) === true && (replicasOf(properties) ?? 1) > 1
}

/** Time without input after which the broker counts as dead, in ms; 0 is unlimited. */
export function idleTimeoutMs(heartbeatSeconds: number, isEarly: boolean): number {
  const usualMs = heartbeatSeconds * 2_000
  return isEarly ? Math.min(usualMs, Math.max(EARLY_TIMEOUT_MS_MIN, usualMs / 4)) : usualMs
}

/** Five missed heartbeats. A cluster replaces a leader that is silent for much less. */
const EARLY_TIMEOUT_MS_MIN = 5_000
const CHANNELS_MAX = 2047

function acceptableMechanisms({
  mechanisms,
  user,
  hasCertificate,
}: HandshakeSettings): readonly AuthMechanism[] {
  if (mechanisms.length > 0) return mechanisms
  return user === undefined && hasCertificate ? ['EXTERNAL', 'PLAIN', 'AMQPLAIN'] : ['PLAIN', 'AMQPLAIN']
}

function saslResponse(mechanism: AuthMechanism, settings: HandshakeSettings): Uint8Array {
  if (mechanism === 'EXTERNAL') return new Uint8Array(0)
  const [user, password] =
    settings.user === undefined ? ['guest', 'guest'] : [settings.user, settings.password]
  if (mechanism === 'PLAIN') return utf8.encode(`\0${user}\0${password}`)
  const writer = new ByteWriter()
  writeTable(writer, new Map(Object.entries({ LOGIN: user, PASSWORD: password })))
  // AMQPLAIN is a field table without its length prefix.
  return writer.take().subarray(4)
}

function smaller(a: number, b: number): number {
  return a === 0 || b === 0 ? Math.max(a, b) : Math.min(a, b)
}
