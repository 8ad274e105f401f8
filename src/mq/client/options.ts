import { checkKnownOptions, invalidOption, stringOption, wholeNumberOption } from '../../base/index.ts'
import { checkClientTls, type TlsOptions } from '../../host/index.ts'
import { loadUrlTls, type UrlParameters } from './url-parameters.ts'

export interface MqClientOptions {
  /** Name of the application: stamped on its messages, and shown by the tools of the broker. */
  readonly name?: string
  /** For `amqps:` and `fenbu:` URLs: `ca` to check the broker, `cert` and `key` to be known by. */
  readonly tls?: TlsOptions
  /**
   * How long a message has to become safe, ms. Default 30 000. Too small fails while a broker restarts, too large
   * keeps callers waiting for one that does not come back.
   */
  readonly sendTimeoutMs?: number
  /**
   * Bytes on their way that are not confirmed yet; what is above waits in the client. Default 8 MiB. Too small leaves
   * the broker idle between two confirms, too large sends much again after a lost connection.
   */
  readonly maxUnconfirmedBytes?: number
  /** Bytes of all messages that are not safe yet; one more fails with `MQ_TOO_MUCH_WAITING`. Default 64 MiB. */
  readonly maxWaitingBytes?: number
  /** How long `close()` waits for handlers under way, and then for messages that are not confirmed, ms. Default 30 000. */
  readonly drainTimeoutMs?: number
  /**
   * After twice this time without a sign of life the broker counts as dead, s; the broker may want it shorter. Default
   * 10; 0 accepts the broker's value. Too small takes a busy broker for a dead one.
   */
  readonly heartbeatSeconds?: number
  /** Longest pause between two attempts to connect, ms. Default 2 000. */
  readonly reconnectDelayMsMax?: number
}

export interface ResolvedMqClientOptions {
  readonly name: string | undefined
  readonly tls: TlsOptions | undefined
  readonly sendTimeoutMs: number
  readonly maxUnconfirmedBytes: number
  readonly maxWaitingBytes: number
  readonly drainTimeoutMs: number
  readonly heartbeatSeconds: number
  readonly reconnectDelayMsMax: number
}

export const MQ_CLIENT_DEFAULTS: ResolvedMqClientOptions = {
  name: undefined,
  tls: undefined,
  sendTimeoutMs: 30_000,
  maxUnconfirmedBytes: 8 * 1024 * 1024,
  maxWaitingBytes: 64 * 1024 * 1024,
  drainTimeoutMs: 30_000,
  heartbeatSeconds: 10,
  reconnectDelayMsMax: 2_000,
}

const WHERE = 'mq'
export const DURATION_MS_MAX: number = 2 ** 31 - 1
/** Of a short string. */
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
  const tls = url.tls ? { ...loadUrlTls(url.tls), ...options.tls } : options.tls
  if (url.tls) checkClientTls(tls!)
  return {
    name: options.name === undefined ? undefined : shortText('name', options.name),
    tls,
    sendTimeoutMs: number('sendTimeoutMs', 1, DURATION_MS_MAX),
    maxUnconfirmedBytes: number('maxUnconfirmedBytes', 1),
    maxWaitingBytes: number('maxWaitingBytes', 1),
    drainTimeoutMs: number('drainTimeoutMs', 0, DURATION_MS_MAX),
    heartbeatSeconds: number('heartbeatSeconds', 0, 0xffff),
    reconnectDelayMsMax: number('reconnectDelayMsMax', 1, DURATION_MS_MAX),
  }
}

/** Text that AMQP gives one byte for its length, less what is `reserved` for what the client puts behind it. */
export function shortText(name: string, value: unknown, reserved = 0): string {
  const text = stringOption(WHERE, name, value, '')
  const bytesMax = NAME_BYTES_MAX - reserved
  if (text === '' || new TextEncoder().encode(text).length > bytesMax)
    throw invalidOption(WHERE, name, value, `text of 1 to ${bytesMax} bytes`)
  return text
}
