import type { AnyMethod, FieldTable, MethodFields, MethodName } from '../../../../protocols/amqp/index.ts'
import {
  FRAME_BYTES_MAX,
  FRAME_BYTES_MIN,
  FRAME_HEAD_BYTES,
  FREQUENT_HEARTBEAT_MS,
  FREQUENT_HEARTBEATS,
  mqError,
  PROTOCOL_HEADER,
  writeMethod,
} from '../../../../protocols/amqp/index.ts'
import type { Broker } from '../broker.ts'
import { settingOf } from '../limit-settings.ts'
import type { VirtualHost } from '../topology/virtual-host.ts'
import type { Login, User } from '../users.ts'
import { authenticate } from './authentication.ts'
import type { ClientLink } from './client-link.ts'
import { writeConnectionStart } from './control-frames.ts'

/** Smallest `frame_max` that RabbitMQ 4.2 accepts; the specification allows 4096. */
const RABBITMQ_FRAME_BYTES_MIN = 8192

/** The next expected input from the client (AMQP 0-9-1 §2.2.4). */
type Stage = 'header' | 'start-ok' | 'tune-ok' | 'open' | 'done'

/** The connection handshake: protocol header, authentication, tuning, and the choice of a virtual host. */
export class Handshake {
  user!: User
  host!: VirtualHost
  frameBytesMax: number = FRAME_BYTES_MAX
  maxChannels: number
  heartbeatSeconds = 0
  clientProperties: FieldTable = new Map()
  readonly #broker: Broker
  readonly #link: ClientLink
  #stage: Stage = 'header'
  #capabilities: FieldTable = new Map()

  constructor(broker: Broker, link: ClientLink) {
    this.#broker = broker
    this.#link = link
    this.maxChannels = broker.options.maxChannels
  }

  get isDone(): boolean {
    return this.#stage === 'done'
  }

  /**
   * True once a valid protocol header has arrived. Before that, the only reply to an error is the broker's own header.
   */
  get hasBegun(): boolean {
    return this.#stage !== 'header'
  }

  /**
   * True if an error is reported with `connection.close`. A failed login only closes the socket, unless the client has
   * the capability.
   */
  get reportsErrors(): boolean {
    return this.#stage !== 'start-ok' || this.supports('authentication_failure_close')
  }

  /** True if the client announced this capability. */
  supports(capability: string): boolean {
    return this.#capabilities.get(capability) === true
  }

  /** Reads the protocol header at `start`. */
  begin(bytes: Uint8Array, start: number): void {
    if (PROTOCOL_HEADER.some((byte, index) => bytes[start + index] !== byte))
      throw mqError('MQ_FRAME_ERROR', 'the client does not speak AMQP 0-9-1')
    this.#stage = 'start-ok'
    writeConnectionStart(this.#link.writer, this.#link.peer, this.#broker.version, this.#broker.replicas())
  }

  /** Completes the handshake for a user that the caller has authenticated. */
  skip(user: User, host: VirtualHost): void {
    this.user = user
    this.host = host
    this.#stage = 'done'
  }

  /** Checks the size of a frame that arrives before `frame_max` is negotiated. */
  checkFrameSize(bytes: number): void {
    if (this.#stage === 'start-ok' && bytes > RABBITMQ_FRAME_BYTES_MIN + FRAME_HEAD_BYTES + 1)
      this.#broker.strictness.violated(
        'handshake frame size',
        `a frame of ${bytes} bytes exceeds the limit of ${RABBITMQ_FRAME_BYTES_MIN} before connection.tune; send fewer client properties`,
        'MQ_FRAME_ERROR',
      )
  }

  /**
   * Handles a handshake method. Throws `MQ_COMMAND_INVALID` if it is out of order. If a password must be hashed first, it
   * returns a promise of the rest of the step, which the caller runs before the next frame.
   */
  take({ name, fields }: AnyMethod): Promise<() => void> | undefined {
    if (name !== `connection.${this.#stage}`)
      throw mqError('MQ_COMMAND_INVALID', `expected connection.${this.#stage}, got ${name}`)
    if (name === 'connection.start-ok') return this.#authenticate(fields)
    if (name === 'connection.tune-ok') this.#tune(fields)
    else if (name === 'connection.open') this.#open(fields)
    return undefined
  }

  #authenticate({
    clientProperties,
    mechanism,
    response,
  }: MethodFields<'connection.start-ok'>): Promise<() => void> | undefined {
    this.clientProperties = clientProperties
    const capabilities = clientProperties.get('capabilities')
    if (capabilities instanceof Map) this.#capabilities = capabilities
    let login: Login
    try {
      login = authenticate(this.#broker.users, mechanism, response, this.#link.peer)
    } catch (error) {
      this.#link.loginRefused?.()
      throw error
    }
    if (login instanceof Promise) return login.then((user) => () => this.#logIn(user, mechanism))
    this.#logIn(login, mechanism)
    return undefined
  }

  #logIn(user: User | undefined, mechanism: string): void {
    if (user === undefined) {
      this.#link.loginRefused?.()
      throw mqError('MQ_ACCESS_REFUSED', `Login was refused using authentication mechanism ${mechanism}.`)
    }
    this.user = user
    this.#stage = 'tune-ok'
    const { heartbeatSeconds: heartbeat, maxChannels: channelMax } = this.#broker.options
    this.#send('connection.tune', { channelMax, frameMax: FRAME_BYTES_MAX, heartbeat })
  }

  /** A value of 0 means that the client sets no limit. */
  #tune({ channelMax, frameMax, heartbeat }: MethodFields<'connection.tune-ok'>): void {
    checkAgreed(
      'channel_max',
      channelMax,
      0,
      this.maxChannels,
      `; lower it, or raise ${settingOf('maxChannels')}`,
    )
    checkAgreed('frame_max', frameMax, FRAME_BYTES_MIN, FRAME_BYTES_MAX)
    const { strictness } = this.#broker
    if (channelMax === 0)
      strictness.violated(
        'channel_max',
        `negotiated channel_max = 0 (no limit) is higher than the maximum allowed value (${this.maxChannels})`,
        'MQ_NOT_ALLOWED',
      )
    if (frameMax < RABBITMQ_FRAME_BYTES_MIN)
      strictness.violated(
        'frame_max',
        `negotiated frame_max = ${frameMax} is outside the allowed range (${RABBITMQ_FRAME_BYTES_MIN} to ${FRAME_BYTES_MAX})`,
        'MQ_NOT_ALLOWED',
      )
    if (channelMax > 0) this.maxChannels = channelMax
    if (frameMax > 0) this.frameBytesMax = frameMax
    this.heartbeatSeconds = heartbeat
    this.#stage = 'open'
  }

  #open({ virtualHost }: MethodFields<'connection.open'>): void {
    const host = this.#broker.state.hosts.get(virtualHost)
    if (host === undefined) throw mqError('MQ_NOT_ALLOWED', `vhost ${virtualHost} not found`)
    if (!this.user.mayEnter(virtualHost))
      throw mqError('MQ_NOT_ALLOWED', `access to vhost '${virtualHost}' refused for user '${this.user.name}'`)
    this.host = host
    this.#stage = 'done'
    const usualMs = this.heartbeatSeconds * 500
    const everyMs = this.supports(FREQUENT_HEARTBEATS) ? Math.min(usualMs, FREQUENT_HEARTBEAT_MS) : usualMs
    this.#link.established(this.heartbeatSeconds, everyMs)
    this.#send('connection.open-ok', { knownHosts: '' })
  }

  #send<Name extends MethodName>(name: Name, fields: MethodFields<Name>): void {
    writeMethod(this.#link.writer, 0, name, fields)
  }
}

function checkAgreed(name: string, value: number, min: number, max: number, advice = ''): void {
  if (value === 0 || (value >= min && value <= max)) return
  const [side, bound] = value > max ? ['higher than the maximum', max] : ['lower than the minimum', min]
  throw mqError(
    'MQ_NOT_ALLOWED',
    `negotiated ${name} = ${value} is ${side} allowed value (${bound})${advice}`,
  )
}
