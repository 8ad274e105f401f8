import { checkKnownOptions, TIMER_MS_MAX, wholeNumberOption } from '../platform/base/index.ts'
import { CONNECTION_DEFAULTS, type ConnectionOptions, MemoryBudget } from '../platform/host/index.ts'

/** Limits for the connections of the main, ZooKeeper and AMQP ports. A peer that exceeds one is disconnected. */
export interface ConnectionLimits {
  /** Time allowed for the protocol's handshake, in ms. A TLS handshake gets the same time again. Default 5,000. */
  readonly handshakeTimeoutMs?: number
  /** Time allowed for the rest of a frame after its first byte, in ms. 0 is unlimited. Default 10,000. */
  readonly partialFrameTimeoutMs?: number
  /** Time within which a peer must read some of its unsent bytes, in ms. 0 is unlimited. Default 30,000. */
  readonly unsentTimeoutMs?: number
  /** Unsent bytes of one connection. Default 64 MiB, or four times `mq.maxMessageBytes` if that is more. */
  readonly maxUnsentBytes?: number
  /** Unsent bytes of all connections together. Default 512 MiB, or `maxUnsentBytes` if that is more. */
  readonly sendBudget?: number
  /** Bytes in the incomplete frames of all connections together. Default 256 MiB. */
  readonly receiveBudget?: number
}

const WHERE = 'startServer: connection'
const NAMES: readonly (keyof ConnectionLimits)[] = [
  'handshakeTimeoutMs',
  'partialFrameTimeoutMs',
  'unsentTimeoutMs',
  'maxUnsentBytes',
  'sendBudget',
  'receiveBudget',
]
/** The broker writes a message as a whole, so a consumer whose limit is below its size could never receive it. */
const UNSENT_MESSAGES = 4

/** Returns the listeners' options for `limits`. Throws `OPTION_…`. */
export function resolveConnectionLimits(
  limits: ConnectionLimits = {},
  maxMessageBytes = 0,
): ConnectionOptions {
  checkKnownOptions(WHERE, limits, NAMES)
  const timeout = (name: keyof ConnectionLimits & `${string}Ms`, min: number): number =>
    wholeNumberOption(WHERE, name, limits[name], CONNECTION_DEFAULTS[name], min, TIMER_MS_MAX)
  const bytes = (name: keyof ConnectionLimits, fallback: number): number =>
    wholeNumberOption(WHERE, name, limits[name], fallback, 1)
  // The default budgets are shared with the other connections of the process.
  const budget = (name: 'sendBudget' | 'receiveBudget', neededBytes: number): MemoryBudget => {
    const shared = CONNECTION_DEFAULTS[name]
    const maxBytes = bytes(name, Math.max(shared.maxBytes, neededBytes))
    return maxBytes === shared.maxBytes ? shared : new MemoryBudget(maxBytes)
  }

  // The broker reports an invalid size itself.
  const messagesBytes = UNSENT_MESSAGES * maxMessageBytes
  const neededBytes = Number.isSafeInteger(messagesBytes) ? messagesBytes : 0
  const maxUnsentBytes = bytes('maxUnsentBytes', Math.max(CONNECTION_DEFAULTS.maxUnsentBytes, neededBytes))

  return {
    handshakeTimeoutMs: timeout('handshakeTimeoutMs', 1),
    partialFrameTimeoutMs: timeout('partialFrameTimeoutMs', 0),
    unsentTimeoutMs: timeout('unsentTimeoutMs', 0),
    maxUnsentBytes,
    sendBudget: budget('sendBudget', maxUnsentBytes),
    receiveBudget: budget('receiveBudget', 0),
  }
}
