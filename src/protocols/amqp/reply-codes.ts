import { type FenbuError, isFenbuError } from '../../platform/base/index.ts'
import { mqError, type ReplyErrorCode } from './errors.ts'

export interface ReplyCode {
  readonly number: number
  /** A soft error closes the channel, and a hard error the connection. */
  readonly closes: 'channel' | 'connection'
  /** The prefix of the reply text. */
  readonly name: string
}

/** The reply codes of AMQP 0-9-1 (§1.2 of the reference), by fenbu error code. */
export const REPLY_CODES: Readonly<Record<ReplyErrorCode, ReplyCode>> = {
  MQ_CONTENT_TOO_LARGE: { number: 311, closes: 'channel', name: 'CONTENT_TOO_LARGE' },
  MQ_NO_ROUTE: { number: 312, closes: 'channel', name: 'NO_ROUTE' },
  MQ_NO_CONSUMERS: { number: 313, closes: 'channel', name: 'NO_CONSUMERS' },
  MQ_CONNECTION_FORCED: { number: 320, closes: 'connection', name: 'CONNECTION_FORCED' },
  MQ_INVALID_PATH: { number: 402, closes: 'connection', name: 'INVALID_PATH' },
  MQ_ACCESS_REFUSED: { number: 403, closes: 'channel', name: 'ACCESS_REFUSED' },
  MQ_NOT_FOUND: { number: 404, closes: 'channel', name: 'NOT_FOUND' },
  MQ_RESOURCE_LOCKED: { number: 405, closes: 'channel', name: 'RESOURCE_LOCKED' },
  MQ_PRECONDITION_FAILED: { number: 406, closes: 'channel', name: 'PRECONDITION_FAILED' },
  MQ_FRAME_ERROR: { number: 501, closes: 'connection', name: 'FRAME_ERROR' },
  MQ_SYNTAX_ERROR: { number: 502, closes: 'connection', name: 'SYNTAX_ERROR' },
  MQ_COMMAND_INVALID: { number: 503, closes: 'connection', name: 'COMMAND_INVALID' },
  MQ_CHANNEL_ERROR: { number: 504, closes: 'connection', name: 'CHANNEL_ERROR' },
  MQ_UNEXPECTED_FRAME: { number: 505, closes: 'connection', name: 'UNEXPECTED_FRAME' },
  MQ_RESOURCE_ERROR: { number: 506, closes: 'connection', name: 'RESOURCE_ERROR' },
  MQ_NOT_ALLOWED: { number: 530, closes: 'connection', name: 'NOT_ALLOWED' },
  MQ_NOT_IMPLEMENTED: { number: 540, closes: 'connection', name: 'NOT_IMPLEMENTED' },
  MQ_INTERNAL_ERROR: { number: 541, closes: 'connection', name: 'INTERNAL_ERROR' },
}

const BY_NUMBER = new Map(
  Object.entries(REPLY_CODES).map(([code, { number }]) => [number, code as ReplyErrorCode]),
)

/** Returns the error code for a reply code from a peer. */
export function errorCodeOf(number: number): ReplyErrorCode {
  return BY_NUMBER.get(number) ?? 'MQ_INTERNAL_ERROR'
}

/**
 * Converts an error to one with a reply code; malformed bytes become `MQ_SYNTAX_ERROR`. Returns undefined for any other
 * error.
 */
export function replyError(error: unknown): FenbuError<ReplyErrorCode> | undefined {
  if (!isFenbuError(error)) return undefined
  if (error.code in REPLY_CODES) return error as FenbuError<ReplyErrorCode>
  if (!error.code.startsWith('BYTES_')) return undefined
  return mqError('MQ_SYNTAX_ERROR', error.message, { cause: error }) as FenbuError<ReplyErrorCode>
}

const TEXT_BYTES_MAX = 200

/** Formats the reply text, such as `NOT_FOUND - no queue 'orders' in vhost '/'`. */
export function replyText({ code, message }: FenbuError<ReplyErrorCode>): string {
  const text = `${REPLY_CODES[code].name} - ${message}`
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(TEXT_BYTES_MAX))
  return read < text.length ? `${text.slice(0, read)}...` : text
}
