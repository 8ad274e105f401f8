import { type ClientHttp2Session, connect, constants, type IncomingHttpHeaders } from 'node:http2'
import type { FenbuError } from '../../base/index.ts'
import { formatAddress } from '../../host/index.ts'
import type { Link, LinkEvents, LinkPeer, LinkReply, LinkRequest } from '../../rpc/client/index.ts'
import { ERROR_CODE, RemoteError, rpcError } from '../../rpc/core/index.ts'
import { withoutToken } from '../token.ts'
import type { JavaTypes } from '../types/java-types.ts'
import { addAttachments } from '../wire/attachments.ts'
import {
  CONNECTION_WINDOW_BYTES,
  CONTENT_TYPE,
  decodeTriple,
  EXCEPTION_HEADER,
  FRAME_HEADER_BYTES,
  PUSHBACK_HEADER,
  REFUSAL_HEADER,
} from '../wire/triple.ts'
import { attachmentsFor, deliver, SERIALIZATION_ADVICE, type Target, Targets } from './target.ts'

const { NGHTTP2_CANCEL, NGHTTP2_REFUSED_STREAM } = constants
const STREAM_WINDOW_BYTES: number = 4 * 1024 * 1024
const UNIMPLEMENTED = '12'
/** Dubbo 3.3 reports a method or overload that it cannot find with the status UNKNOWN and one of these messages. */
const METHOD_NOT_FOUND =
  /^(?:unimplemented method:|Cannot invoke "[^"]*" because "methodDescriptors" is null$)/

/** One HTTP/2 connection to a Triple provider. */
export class TripleLink implements Link {
  readonly #session: ClientHttp2Session
  readonly #events: LinkEvents
  readonly #targets: Targets
  readonly #types: JavaTypes
  readonly #maxFrameBytes: number

  constructor(peer: LinkPeer, events: LinkEvents, maxFrameBytes: number, types: JavaTypes) {
    this.#events = events
    this.#targets = new Targets(peer, types)
    this.#types = types
    this.#maxFrameBytes = maxFrameBytes
    const settings = { enablePush: false, initialWindowSize: STREAM_WINDOW_BYTES }
    // Node counts unsent requests as session memory, and refuses responses above the limit, in MB.
    const session = connect(`http://${formatAddress(peer)}`, { settings, maxSessionMemory: 4096 })
    this.#session = session
    session.once('remoteSettings', () => {
      if (session.destroyed) return
      session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
      events.ready()
    })
    session.on('goaway', () => events.goAway())
    session.on('error', (error: Error) => events.closed(error))
    session.on('close', () => events.closed(new Error('the provider closed the connection')))
  }

  send({ method, args, metadata, timeoutMs }: LinkRequest, reply: LinkReply): () => void {
    const target = this.#targets.of(method)
    const headers: Record<string, string> = {
      ':method': 'POST',
      ':path': target.url,
      'content-type': CONTENT_TYPE,
      te: 'trailers',
      'grpc-timeout': `${timeoutMs}m`,
    }
    if (target.group !== undefined) headers['tri-service-group'] = target.group
    if (target.version !== undefined) headers['tri-service-version'] = target.version
    addAttachments(headers, attachmentsFor(target, metadata))
    if (this.#session.closed || this.#session.destroyed) {
      queueMicrotask(() =>
        reply.refused(rpcError('RPC_UNREACHABLE', `${target.name}: the connection has closed`)),
      )
      return () => {}
    }
    const stream = this.#session.request(headers)
    const response: Response = { head: undefined, trailers: undefined, chunks: [] }
    let bytes = 0
    stream.on('response', (head) => {
      response.head = head
    })
    stream.on('trailers', (trailers) => {
      response.trailers = trailers
    })
    stream.on('data', (chunk: Buffer) => {
      this.#events.received()
      bytes += chunk.length
      if (bytes <= this.#maxFrameBytes + FRAME_HEADER_BYTES) response.chunks.push(chunk)
      else {
        const what = `the result of ${target.name} exceeds maxFrameBytes, which is ${this.#maxFrameBytes}`
        reply.failed(rpcError('RPC_PAYLOAD_TOO_LARGE', what, { outcome: 'executed' }))
        stream.close(NGHTTP2_CANCEL)
      }
    })
    // `close` follows, and reports the failure.
    stream.on('error', ignore)
    stream.on('close', () => this.#finish(target, response, stream.rstCode, reply))
    stream.end(args)
    return () => stream.close(NGHTTP2_CANCEL)
  }

  ping(): void {
    if (this.#session.destroyed) return
    this.#session.ping((error) => {
      if (!error) this.#events.received()
    })
  }

  close(): void {
    this.#session.destroy()
  }

  #finish(target: Target, { head, trailers, chunks }: Response, resetCode: number, reply: LinkReply): void {
    const end = trailers ?? head
    const status = end?.['grpc-status']
    if (head === undefined || (status === undefined && Number(head[':status']) === 200)) {
      if (resetCode === NGHTTP2_REFUSED_STREAM)
        reply.refused(rpcError('RPC_DRAINING', `${target.name}: the provider refused the stream`))
      else reply.lost(rpcError('RPC_CONNECTION_LOST', `${target.name}: the response was cut off`))
      return
    }
    this.#events.received()
    if (status === '0') {
      const body = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
      const isException = (head[EXCEPTION_HEADER] ?? '0') !== '0'
      deliver(target, this.#types, reply, () => ({
        isException,
        value: decodeTriple(body).values[0] ?? null,
      }))
      return
    }
    const error = errorOf(target, end!)
    if (error.outcome === 'not-executed') reply.refused(error)
    else reply.failed(error)
  }
}

interface Response {
  head: IncomingHttpHeaders | undefined
  trailers: IncomingHttpHeaders | undefined
  readonly chunks: Buffer[]
}

/** A status of a Java provider does not say whether the method ran, unless the method was not found. */
function errorOf({ name, token }: Target, headers: IncomingHttpHeaders): FenbuError {
  const status = headers['grpc-status']
  const message = withoutToken(percentDecoded(String(headers['grpc-message'] ?? '')), token)
  const code = headers[REFUSAL_HEADER]
  if (typeof code === 'string' && ERROR_CODE.test(code)) {
    const pushBack = headers[PUSHBACK_HEADER]
    const details = pushBack === undefined ? undefined : { retryAfterMs: Number(pushBack) }
    return new RemoteError({ code, outcome: 'not-executed', message, details })
  }
  const shown = status === undefined ? `HTTP status ${headers[':status']}` : `gRPC status ${status}`
  const failure = `${name} failed with ${shown}: ${message}`
  if (status === UNIMPLEMENTED) return rpcError('RPC_NO_SUCH_METHOD', failure)
  if (METHOD_NOT_FOUND.test(message))
    return rpcError(
      'RPC_NO_SUCH_METHOD',
      `the provider has no method that fits ${name}; check its name, and declare an overloaded method in interfaces`,
    )
  const isUnexplained = message === 'Internal Server Error'
  return rpcError('RPC_INTERNAL', isUnexplained ? `${failure}; ${SERIALIZATION_ADVICE}` : failure)
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

function ignore(): void {}
