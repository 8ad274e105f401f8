import type { IncomingHttpHeaders, ServerResponse } from 'node:http'
import type { Timer, Timers } from '../../platform/base/index.ts'
import { toJson } from '../../platform/bytes/codec/index.ts'
import type { BudgetShare } from '../../platform/host/index.ts'
import { type RemoteFailure, rpcError } from '../core/index.ts'
import { jsonFailure } from './json.ts'
import type { ResponseLimits } from './response-limits.ts'

/** The format of a stream in a response body. */
export interface StreamFormat {
  readonly contentType: string
  message(value: unknown): string
  failure(failure: RemoteFailure): string
  end(): string
  /** Padding that keeps proxies from closing an idle stream. */
  readonly heartbeat: string
}

/** One JSON text on each line; a failure is `{"error":{…}}`, so messages are wrapped: `{"message":…}`. */
const NDJSON: StreamFormat = {
  contentType: 'application/x-ndjson',
  message: (value) => `{"message":${toJson(value).text}}\n`,
  failure: (failure) => `{"error":${jsonFailure(failure).text}}\n`,
  end: () => '{"end":true}\n',
  heartbeat: '\n',
}

/** Server-sent events: `message` with the JSON text, then `end` or `failure` (not `error`, which browsers fire). */
const EVENTS: StreamFormat = {
  contentType: 'text/event-stream',
  message: (value) => `data: ${toJson(value).text}\n\n`,
  failure: (failure) => `event: failure\ndata: ${jsonFailure(failure).text}\n\n`,
  end: () => 'event: end\ndata:\n\n',
  heartbeat: ':\n\n',
}

export function streamFormatFor(headers: IncomingHttpHeaders): StreamFormat {
  return headers.accept?.includes('text/event-stream') ? EVENTS : NDJSON
}

/** Heartbeat interval, in ms. */
const HEARTBEAT_MS = 15_000

/** Writes a stream to an HTTP response, with backpressure. */
export class MessageStream {
  readonly #response: ServerResponse
  readonly #format: StreamFormat
  readonly #stallMs: number
  readonly #messageBytesMax: number
  readonly #share: BudgetShare
  readonly #timers: Timers
  #nextHeartbeat: Timer

  constructor(
    response: ServerResponse,
    format: StreamFormat,
    stallMs: number,
    messageBytesMax: number,
    { outgoing, unrefTimers }: ResponseLimits,
  ) {
    this.#response = response
    this.#format = format
    this.#stallMs = stallMs
    this.#messageBytesMax = messageBytesMax
    this.#share = outgoing.share(() => void response.req.socket.destroy())
    response.writeHead(200, {
      'content-type': format.contentType,
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      // By default nginx holds back a response until its buffer is full.
      'x-accel-buffering': 'no',
    })
    response.flushHeaders()
    this.#timers = unrefTimers
    this.#nextHeartbeat = unrefTimers.after(HEARTBEAT_MS, this.#heartbeat)
    response.once('close', () => {
      this.#nextHeartbeat.cancel()
      this.#share.release()
    })
  }

  /**
   * Writes a message. Resolves to true when the next may follow, or false if the client stalled or disconnected. Throws
   * if the value cannot be sent.
   */
  async message(value: unknown): Promise<boolean> {
    const text = this.#format.message(value)
    const bytes = Buffer.byteLength(text)
    if (bytes > this.#messageBytesMax)
      throw rpcError(
        'RPC_PAYLOAD_TOO_LARGE',
        `a message of ${bytes} bytes; at most ${this.#messageBytesMax}`,
        { outcome: 'executed' },
      )
    if (this.#response.write(text)) return true
    this.#share.hold(bytes)
    const taken = await drained(this.#response, this.#stallMs, this.#timers)
    this.#share.release()
    return taken
  }

  end(failure?: RemoteFailure): void {
    this.#nextHeartbeat.cancel()
    this.#response.end(failure === undefined ? this.#format.end() : this.#format.failure(failure))
  }

  readonly #heartbeat = (): void => {
    if (!this.#response.writableNeedDrain) this.#response.write(this.#format.heartbeat)
    this.#nextHeartbeat = this.#timers.after(HEARTBEAT_MS, this.#heartbeat)
  }
}

function drained(response: ServerResponse, waitMs: number, unrefTimers: Timers): Promise<boolean> {
  return new Promise((resolve) => {
    const settle = (taken: boolean): void => {
      timer.cancel()
      response.off('drain', onDrain)
      response.off('close', onClose)
      resolve(taken)
    }
    const onDrain = (): void => settle(true)
    const onClose = (): void => settle(false)
    const timer = unrefTimers.after(waitMs, () => settle(false))
    response.once('drain', onDrain)
    response.once('close', onClose)
  })
}
