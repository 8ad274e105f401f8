import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2'
import { connect as connectPlainly, isIP, type LookupFunction, type Socket } from 'node:net'
import { connect as connectOverTls } from 'node:tls'
import { abortableWait, boundedWait } from '../../base/index.ts'
import { type Address, formatAddress, peerTimers, type TlsOptions } from '../../host/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import { idleTimers, noAnswerWithin } from '../time-limit.ts'
import { nodeTlsOptions } from '../tls.ts'
import { encodeMessage, MessageReader, type NacosMessage } from './payload.ts'

export const CALL_TIMEOUT_MS = 5_000
/** With HTTP/2's default windows of 64 KiB, a large list would take many round trips. */
const WINDOW_BYTES = 4 * 1024 * 1024

export interface ConnectionEvents {
  /** A request of the server, which has been acknowledged already. */
  pushed(message: NacosMessage): void
  /** Called once. */
  closed(error: Error): void
}

/**
 * One gRPC connection to a Nacos server. It has one two-way stream, on which the server sends its requests, and a stream
 * for each request of the client. It fails with the errors of the transport, and does not interpret replies.
 */
export class NacosConnection {
  readonly #socket: Socket
  readonly #http2: ClientHttp2Session
  readonly #events: ConnectionEvents
  /** Each fails one caller that waits on this connection. */
  readonly #waiters = new Set<(error: Error) => void>()
  #closedBy: Error | undefined

  /** The published declarations must not need the types of Node. @internal */
  constructor(
    address: Address,
    tls: TlsOptions | undefined,
    lookup: LookupFunction,
    events: ConnectionEvents,
  ) {
    const dialled = { ...address, lookup }
    const serverName = isIP(address.host) === 0 && { servername: address.host }
    this.#socket = tls
      ? connectOverTls({ ...dialled, ALPNProtocols: ['h2'], ...serverName, ...nodeTlsOptions(tls) })
      : connectPlainly(dialled)
    this.#events = events

    this.#http2 = connect(`${tls ? 'https' : 'http'}://${formatAddress(address)}`, {
      createConnection: () => this.#socket,
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
    })
    this.#http2.on('error', (error: Error) => this.close(error))
    for (const event of ['goaway', 'close'])
      this.#http2.on(event, () => this.close(new Error('the server closed the connection')))
  }

  get isClosed(): boolean {
    return this.#closedBy !== undefined
  }

  /** Waits for the server, and opens the two-way stream with `setup`, to which the server does not reply. */
  async open(setup: NacosMessage, signal: AbortSignal): Promise<void> {
    await abortableWait<void>(signal, (resolve, reject) => {
      this.#http2.once('remoteSettings', () => resolve())
      return this.#failOnClose(reject)
    })
    if (this.#closedBy) throw this.#closedBy
    this.#http2.setLocalWindowSize(WINDOW_BYTES)

    const stream = this.#openStream(
      '/BiRequestStream/requestBiStream',
      (message) => this.#acknowledge(stream, message),
      (error) => this.close(error),
    )
    stream.write(this.#encoded(setup))
  }

  /** Sends a request, and resolves with its reply. */
  exchange(
    request: NacosMessage,
    headers: Readonly<Record<string, string>>,
    { signal, timeoutMs = CALL_TIMEOUT_MS, isLarge }: EngineCallOptions,
  ): Promise<NacosMessage> {
    if (this.#closedBy) return Promise.reject(this.#closedBy)
    const timers = isLarge ? idleTimers(() => this.#socket.bytesRead) : peerTimers
    const bounds = { signal, timeoutMs, timedOut: () => noAnswerWithin(timeoutMs) }

    return boundedWait<NacosMessage>(timers, bounds, (resolve, reject) => {
      let isAnswered = false
      const answered = (reply: NacosMessage): void => {
        isAnswered = true
        resolve(reply)
      }
      const stream = this.#openStream('/Request/request', answered, reject)
      stream.end(this.#encoded(request, headers))

      const stopWaiting = this.#failOnClose(reject)
      return () => {
        stopWaiting()
        // gRPC closes a connection on which too many streams are reset, so an answered one is left to end by itself.
        if (!isAnswered) stream.close(constants.NGHTTP2_CANCEL)
      }
    })
  }

  close(error: Error): void {
    if (this.#closedBy) return
    this.#closedBy = error
    for (const fail of [...this.#waiters]) fail(error)
    this.#http2.destroy()
    this.#socket.destroy()
    this.#events.closed(error)
  }

  #failOnClose(fail: (error: Error) => void): () => void {
    this.#waiters.add(fail)
    return () => void this.#waiters.delete(fail)
  }

  #encoded(message: NacosMessage, headers: Readonly<Record<string, string>> = {}): Uint8Array {
    return encodeMessage(message, headers, this.#socket.localAddress)
  }

  /** `ended` is also called when a stream ends in order. */
  #openStream(
    path: string,
    received: (message: NacosMessage) => void,
    ended: (error: Error) => void,
  ): ClientHttp2Stream {
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' }
    const stream = this.#http2.request(headers)

    // A failure without a message has its status in the headers, and any other in the trailers.
    const status: Record<string, unknown> = {}
    for (const event of ['response', 'trailers']) stream.on(event, (fields) => Object.assign(status, fields))
    const end = (): void => ended(new Error(`the server ended the call ${describeStatus(status)}`))
    stream.on('end', end).on('close', end).on('error', ended)

    const reader = new MessageReader()
    return stream.on('data', (chunk: Buffer) => {
      try {
        if (status[':status'] === 200) for (const message of reader.push(chunk)) received(message)
      } catch (error) {
        ended(error as Error)
      }
    })
  }

  /** The server repeats a notification, or drops the connection, unless it gets the reply of the matching class. */
  #acknowledge(stream: ClientHttp2Stream, message: NacosMessage): void {
    if (this.#closedBy) return
    const type = message.type.replace(/Request$/, 'Response')
    stream.write(this.#encoded({ type, body: { requestId: message.body['requestId'], resultCode: 200 } }))
    this.#events.pushed(message)
  }
}

function describeStatus(fields: Readonly<Record<string, unknown>>): string {
  const { ':status': http, 'grpc-status': grpc, 'grpc-message': message } = fields
  if (grpc !== undefined) return `with the gRPC status ${grpc}${message ? ` (${message})` : ''}`
  return http === undefined ? 'without a status' : `with the HTTP status ${http}`
}
