import {
  checkKnownOptions,
  invalidOption,
  stringOption,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../platform/base/index.ts'
import { checkClientTls, type TlsOptions } from '../platform/host/index.ts'
import { loadUrlTls, type UrlParameters } from './connection/url-parameters.ts'

export interface MqClientOptions {
  /** Name of the application: the `app-id` of its messages and the name of its connections. */
  readonly name?: string
  /** TLS for `amqps:` and `fenbu:` URLs: `ca` verifies the broker, `cert` and `key` identify the client. */
  readonly tls?: TlsOptions
  /**
   * Time limit for a message to be confirmed, in ms. Default 30,000. If too small, sends fail while a broker restarts;
   * if too large, callers wait long for a broker that does not come back.
   */
  readonly sendTimeoutMs?: number
  /**
   * Maximum bytes that are sent but not yet confirmed; further messages wait in the client. Default 8 MiB. If too
   * small, the broker idles between confirms; if too large, much is sent again after a reconnect.
   */
  readonly maxUnconfirmedBytes?: number
  /**
   * Maximum bytes of all unconfirmed messages, sent or waiting; beyond it, `send` fails with `MQ_TOO_MUCH_WAITING`.
   * Default 64 MiB.
   */
  readonly maxWaitingBytes?: number
  /** Time that `close()` waits for running handlers, and then again for outstanding confirms, in ms. Default 30,000. */
  readonly drainTimeoutMs?: number
  /**
   * Heartbeat timeout to negotiate, in seconds; the broker may lower it. The connection is dropped after twice this
   * time without traffic; with several hosts of a fenbu cluster after half of it, but at least 5 s. Default 10; 0 accepts
   * the broker's value. If too small, a busy broker is taken for a dead one.
   */
  readonly heartbeatSeconds?: number
}

export interface ResolvedMqClientOptions {
  readonly name: string | undefined
  readonly tls: TlsOptions | undefined
  readonly sendTimeoutMs: number
  readonly maxUnconfirmedBytes: number
  readonly maxWaitingBytes: number
  readonly drainTimeoutMs: number
  readonly heartbeatSeconds: number
}

const MQ_CLIENT_DEFAULTS: ResolvedMqClientOptions = {
  name: undefined,
  tls: undefined,
  sendTimeoutMs: 30_000,
  maxUnconfirmedBytes: 8 * 1024 * 1024,
  maxWaitingBytes: 64 * 1024 * 1024,
  drainTimeoutMs: 30_000,
  heartbeatSeconds: 10,
}

const WHERE = 'mq'
/** Maximum length of an AMQP short string. */
const NAME_BYTES_MAX = 255

/** An option takes precedence over the URL parameter for the same setting. */
export function resolveMqClientOptions(
  options: MqClientOptions,
  url: UrlParameters,
): ResolvedMqClientOptions {
  const d = {
    ...MQ_CLIENT_DEFAULTS,
    heartbeatSeconds: url.heartbeatSeconds ?? MQ_CLIENT_DEFAULTS.heartbeatSeconds,
  }
  checkKnownOptions(WHERE, options, Object.keys(d))
  const number = (name: Exclude<keyof MqClientOptions, 'name' | 'tls'>, min: number, max?: number): number =>
    wholeNumberOption(WHERE, name, options[name], d[name], min, max)
  if (options.tls !== undefined) checkClientTls(options.tls)
  const tls = url.tls ? { ...loadUrlTls(url.tls), ...withoutUndefined(options.tls) } : options.tls
  if (url.tls) checkClientTls(tls!)
  return {
    name: options.name === undefined ? undefined : shortText('name', options.name),
    tls,
    sendTimeoutMs: number('sendTimeoutMs', 1, TIMER_MS_MAX),
    maxUnconfirmedBytes: number('maxUnconfirmedBytes', 1),
    maxWaitingBytes: number('maxWaitingBytes', 1),
    drainTimeoutMs: number('drainTimeoutMs', 0, TIMER_MS_MAX),
    heartbeatSeconds: number('heartbeatSeconds', 0, 0xffff),
  }
}

/** Validates an AMQP short string, leaving `reserved` bytes for a suffix that the client appends. */
export function shortText(name: string, value: unknown, reserved = 0): string {
  const text = stringOption(WHERE, name, value, '')
  const bytesMax = NAME_BYTES_MAX - reserved
  if (text === '' || Buffer.byteLength(text) > bytesMax)
    throw invalidOption(WHERE, name, value, `text of 1 to ${bytesMax} bytes`)
  return text
}

/** `ca: undefined` must not replace the URL's authority with the default ones. */
function withoutUndefined(tls: TlsOptions = {}): TlsOptions {
  return Object.fromEntries(Object.entries(tls).filter(([, value]) => value !== undefined))
}
