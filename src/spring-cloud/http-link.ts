import { validateHeaderName, validateHeaderValue } from 'node:http'
import { connect, type Socket } from 'node:net'
import {
  HttpClient,
  isTooLarge,
  type HttpResponse as StreamedResponse,
} from '../platform/engines/http/index.ts'
import { formatAddress } from '../platform/host/index.ts'
import type { Link, LinkEvents, LinkPeer, LinkReply, LinkRequest } from '../rpc/client/index.ts'
import { rpcError } from '../rpc/core/index.ts'

/** Idle sockets are closed before a server is likely to close them, in ms. */
const IDLE_MS = 4_000
/** Headers about one connection or its framing, which the client sets itself. A gateway may pass on those that it has received. */
const CONNECTION_HEADERS = [
  'connection',
  'content-length',
  'expect',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
]

export interface HttpRequest {
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Uint8Array
}

/** A complete response, as plain data. */
export class HttpResponse {
  readonly status: number
  readonly headers: [string, string][]
  readonly body: Uint8Array

  constructor(
    status: number,
    headers: Readonly<Record<string, string | string[] | undefined>>,
    body: Uint8Array,
  ) {
    this.status = status
    this.headers = Object.entries(headers).flatMap(([name, values = []]) =>
      [values].flat().map((value): [string, string] => [name, value]),
    )
    this.body = body
  }
}

/** Encodes a request as one line of JSON and the body. */
export function encodeRequest({ path, headers, body }: HttpRequest): Uint8Array {
  return Buffer.concat([Buffer.from(`${JSON.stringify({ path, headers })}\n`), body])
}

/** A pool of HTTP/1.1 connections to one instance. HTTP/1.1 has no ping, so a TCP handshake serves as one. */
export class HttpLink implements Link {
  readonly isFull = false
  readonly #peer: LinkPeer
  readonly #events: LinkEvents
  readonly #maxFrameBytes: number
  readonly #client: HttpClient
  #probe: Socket | undefined

  constructor(peer: LinkPeer, events: LinkEvents, maxFrameBytes: number) {
    this.#peer = peer
    this.#events = events
    this.#maxFrameBytes = maxFrameBytes
    this.#client = new HttpClient({ idleMs: IDLE_MS, responseBytesMax: maxFrameBytes })
    this.#handshake(
      () => events.ready(),
      (error) => events.closed(error),
    )
  }

  send({ method, args, metadata }: LinkRequest, reply: LinkReply): () => void {
    const bytes = Buffer.from(args.buffer, args.byteOffset, args.length)
    const end = bytes.indexOf('\n')
    const { path, headers } = JSON.parse(bytes.toString('utf8', 0, end)) as HttpRequest
    const body = bytes.subarray(end + 1)
    const name = `${method.method} ${method.service}${path.split('?', 1)[0]}`
    const cancelled = new AbortController()
    let isWritten = false
    let isConnecting = false

    const responding = this.#client.send({
      method: method.method,
      host: formatAddress(this.#peer),
      path,
      headers: this.#headersOf({ ...metadata, ...headers }),
      body,
      signal: cancelled.signal,
      onWrite: () => {
        isWritten = true
        if (isConnecting) reply.connected()
      },
    })
    // The caller counts the request as sent when this method returns.
    queueMicrotask(() => {
      isConnecting = !isWritten && !cancelled.signal.aborted
      if (isConnecting) reply.connecting()
    })

    // Cancelling causes an error too, which says nothing about the instance.
    responding.then(complete).then(
      (response) => cancelled.signal.aborted || this.#answered(name, response, reply),
      (cause) => cancelled.signal.aborted || this.#failed(name, cause, isWritten, reply),
    )
    return () => cancelled.abort()
  }

  ping(): void {
    this.#handshake(
      () => this.#events.received(),
      () => this.#events.goAway(),
    )
  }

  close(): void {
    this.#probe?.destroy()
    this.#client.close()
  }

  #headersOf(given: Readonly<Record<string, string>>): Record<string, string> {
    const { port, hostName } = this.#peer
    const headers = new Map(hostName === undefined ? [] : [['host', `${hostName}:${port}`]])
    for (const [name, value] of Object.entries(given)) {
      try {
        validateHeaderName(name)
        validateHeaderValue(name, value)
      } catch (cause) {
        const message = `a header cannot be sent: ${(cause as Error).message}`
        throw rpcError('RPC_METADATA_INVALID', message, { cause })
      }
      headers.set(name.toLowerCase(), value)
    }

    for (const name of CONNECTION_HEADERS) headers.delete(name)
    return Object.fromEntries(headers)
  }

  #answered(name: string, response: HttpResponse, reply: LinkReply): void {
    this.#events.received()
    if (response.status < 500) reply.answered(response)
    // An error, so that the circuit breaker counts it and a fallback applies.
    else reply.failed(rpcError('RPC_INTERNAL', `${name}: status ${response.status}`, { cause: response }))
  }

  #failed(name: string, cause: NodeJS.ErrnoException, isWritten: boolean, reply: LinkReply): void {
    // The error for a host with several addresses has only a code.
    const message = `${name}: ${cause.message || cause.code}`
    if (isTooLarge(cause)) {
      const what = `the response to ${name} exceeds maxFrameBytes, which is ${this.#maxFrameBytes}`
      reply.failed(rpcError('RPC_PAYLOAD_TOO_LARGE', what, { outcome: 'executed' }))
    } else if (isWritten) reply.lost(rpcError('RPC_CONNECTION_LOST', message, { cause }))
    else {
      this.#events.goAway()
      reply.refused(rpcError('RPC_UNREACHABLE', message, { cause }))
    }
  }

  #handshake(connected: () => void, failed: (error: Error) => void): void {
    this.#probe?.destroy()
    const socket = connect(this.#peer.port, this.#peer.host, () => {
      socket.destroy()
      connected()
    })
    this.#probe = socket.on('error', failed)
  }
}

async function complete({ status, headers, body }: StreamedResponse): Promise<HttpResponse> {
  return new HttpResponse(status, headers, Buffer.concat(await body.toArray()))
}
