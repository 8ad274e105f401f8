import { Agent, type IncomingMessage, request } from 'node:http'
import { connect, type Socket } from 'node:net'
import type { Link, LinkEvents, LinkPeer, LinkReply, LinkRequest } from '../rpc/client/index.ts'
import { rpcError } from '../rpc/core/index.ts'

/** Idle sockets are closed before a server is likely to close them, in ms. */
const IDLE_MS = 4_000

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

  constructor({ statusCode, headersDistinct }: IncomingMessage, body: Uint8Array) {
    this.status = statusCode!
    this.headers = Object.entries(headersDistinct).flatMap(([name, values = []]) =>
      values.map((value): [string, string] => [name, value]),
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
  readonly #agent = new Agent({ keepAlive: true, timeout: IDLE_MS })
  #probe: Socket | undefined

  constructor(peer: LinkPeer, events: LinkEvents, maxFrameBytes: number) {
    this.#peer = peer
    this.#events = events
    this.#maxFrameBytes = maxFrameBytes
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
    const outgoing = this.#request(method.method, path, {
      ...metadata,
      ...headers,
      ...(body.length > 0 && { 'content-length': String(body.length) }),
    })

    // Node writes the request as soon as it has a connected socket. Any error before that leaves it unsent.
    let isWritten = false
    let isCancelled = false
    outgoing.on('socket', (socket) => {
      if (!socket.connecting) {
        isWritten = socket.writable
        return
      }
      reply.connecting()
      socket.once('connect', () => {
        isWritten = true
        reply.connected()
      })
    })
    const lost = (cause: NodeJS.ErrnoException): void => {
      // Cancelling causes an error too, which says nothing about the instance.
      if (isCancelled) return
      // The error for a host with several addresses has only a code.
      const message = `${name}: ${cause.message || cause.code}`
      if (isWritten) reply.lost(rpcError('RPC_CONNECTION_LOST', message, { cause }))
      else {
        this.#events.goAway()
        reply.refused(rpcError('RPC_UNREACHABLE', message, { cause }))
      }
    }
    outgoing.on('error', lost)
    outgoing.on('response', (incoming) => this.#read(name, incoming.on('error', lost), reply))
    outgoing.end(body)
    return () => {
      isCancelled = true
      outgoing.destroy()
    }
  }

  ping(): void {
    this.#handshake(
      () => this.#events.received(),
      () => this.#events.goAway(),
    )
  }

  close(): void {
    this.#probe?.destroy()
    this.#agent.destroy()
  }

  #request(method: string, path: string, given: Record<string, string>): ReturnType<typeof request> {
    const { host, port, hostName } = this.#peer
    const headers = hostName === undefined ? given : { host: `${hostName}:${port}`, ...given }
    try {
      return request({ host, port, method, path, headers, agent: this.#agent })
    } catch (cause) {
      throw rpcError('RPC_METADATA_INVALID', `a header cannot be sent: ${(cause as Error).message}`, {
        cause,
      })
    }
  }

  #read(name: string, incoming: IncomingMessage, reply: LinkReply): void {
    const chunks: Buffer[] = []
    let length = 0
    incoming.on('data', (chunk: Buffer) => {
      length += chunk.length
      chunks.push(chunk)
      if (length <= this.#maxFrameBytes) return
      const what = `the response to ${name} exceeds maxFrameBytes, which is ${this.#maxFrameBytes}`
      reply.failed(rpcError('RPC_PAYLOAD_TOO_LARGE', what, { outcome: 'executed' }))
      incoming.destroy()
    })
    incoming.on('end', () => {
      this.#events.received()
      const response = new HttpResponse(incoming, Buffer.concat(chunks))
      if (response.status < 500) reply.answered(response)
      // An error, so that the circuit breaker counts it and a fallback applies.
      else reply.failed(rpcError('RPC_INTERNAL', `${name}: status ${response.status}`, { cause: response }))
    })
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
