import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2'
import type { FenbuError } from '../../platform/base/index.ts'
import { formatAddress } from '../../platform/host/index.ts'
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
  USER_AGENT,
} from '../wire/triple.ts'
import { attachmentsFor, deliver, SERIALIZATION_ADVICE, type Target, Targets } from './target.ts'

const { NGHTTP2_CANCEL, NGHTTP2_REFUSED_STREAM } = constants
/**
 * Dubbo resets a stream after any exception in its I/O thread, such as a rejected task: 3.3 with the HTTP status 500, and
 * 3.2 with CANCEL. That does not prove that the method did not run.
 */
const DUBBO_RESETS: readonly number[] = [500, NGHTTP2_CANCEL]
const STREAM_WINDOW_BYTES: number = 4 * 1024 * 1024
const UNIMPLEMENTED = '12'
/** Dubbo 3.3 reports a method or overload that it cannot find with the status UNKNOWN and one of these messages. */
const METHOD_NOT_FOUND =
  /^(?:unimplemented method:|Cannot invoke "[^"]*" because "methodDescriptors" is null$)/

/** One HTTP/2 connection to a Triple provider. */
export class TripleLink implements Link {
  readonly #session: ClientHttp2Session
  /** Undefined if it is the address of the connection. */
  readonly #authority: string | undefined
  readonly #events: LinkEvents
  readonly #targets: Targets
  readonly #types: JavaTypes
  readonly #maxFrameBytes: number
  readonly #exchanges = new Map<ClientHttp2Stream, Exchange>()
  #streamsMax = 1
  #goAwayCode: number | undefined

  constructor(peer: LinkPeer, events: LinkEvents, maxFrameBytes: number, types: JavaTypes) {
    this.#events = events
    this.#authority = peer.hostName && `${peer.hostName}:${peer.port}`
    this.#targets = new Targets(peer, types)
    this.#types = types
    this.#maxFrameBytes = maxFrameBytes
    const settings = { enablePush: false, initialWindowSize: STREAM_WINDOW_BYTES }
    // Node counts unsent requests as session memory, and refuses responses above the limit, in MB.
    const session = connect(`http://${formatAddress(peer)}`, { settings, maxSessionMemory: 4096 })
    this.#session = session
    session.on('remoteSettings', ({ maxConcurrentStreams = Number.POSITIVE_INFINITY }) => {
      this.#streamsMax = maxConcurrentStreams
      events.drained()
    })
    session.once('remoteSettings', () => {
      if (session.destroyed) return
      session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
      events.ready()
    })
    session.on('goaway', (code: number, lastStreamId: number) => this.#goAway(code, lastStreamId))
    session.on('error', (error: Error) => events.closed(error))
    session.on('close', () => events.closed(new Error('the provider closed the connection')))
  }

  get requestsMax(): number {
    return this.#streamsMax
  }

  /** Node would queue a stream above the provider's limit, and does not tell whether such a stream was sent. */
  get isFull(): boolean {
    return this.#exchanges.size >= this.#streamsMax || this.#session.destroyed
  }

  send({ method, args, metadata, timeoutMs }: LinkRequest, reply: LinkReply): () => void {
    const target = this.#targets.of(method)
    const headers: Record<string, string> = {
      ':method': 'POST',
      ':path': target.url,
      'content-type': CONTENT_TYPE,
      te: 'trailers',
      'user-agent': USER_AGENT,
      'grpc-timeout': `${timeoutMs}m`,
    }
    if (this.#authority !== undefined) headers[':authority'] = this.#authority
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
    const exchange: Exchange = { target, reply, head: undefined, trailers: undefined, chunks: [] }
    this.#exchanges.set(stream, exchange)
    let bytes = 0
    stream.on('response', (head) => {
      exchange.head = head
    })
    stream.on('trailers', (trailers) => {
      exchange.trailers = trailers
    })
    stream.on('data', (chunk: Buffer) => {
      this.#events.received()
      bytes += chunk.length
      if (bytes <= this.#maxFrameBytes + FRAME_HEADER_BYTES) exchange.chunks.push(chunk)
      else {
        const what = `the result of ${target.name} exceeds maxFrameBytes, which is ${this.#maxFrameBytes}`
        reply.failed(rpcError('RPC_PAYLOAD_TOO_LARGE', what, { outcome: 'executed' }))
        stream.close(NGHTTP2_CANCEL)
      }
    })
    // `close` follows, and reports the failure.
    stream.on('error', ignore)
    stream.on('close', () => {
      this.#exchanges.delete(stream)
      this.#finish(exchange, stream.rstCode)
      // The call of a cancelled stream has ended earlier, so no reply tells that its place is free.
      if (this.#exchanges.size === this.#streamsMax - 1) this.#events.drained()
    })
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

  /**
   * The provider has not processed the streams after `lastStreamId` (RFC 9113 §6.8). They are refused here, because Node
   * fails all streams alike if the frame has an error code, or if the connection closes right after it.
   */
  #goAway(code: number, lastStreamId: number): void {
    this.#goAwayCode = code
    this.#events.goAway()
    for (const [{ id = 0 }, { target, reply, head }] of [...this.#exchanges])
      if (id > lastStreamId && head === undefined) reply.refused(streamRefused(target))
  }

  #finish({ target, reply, head, trailers, chunks }: Exchange, resetCode: number): void {
    const end = trailers ?? head
    const status = end?.['grpc-status']
    if (head === undefined || (status === undefined && Number(head[':status']) === 200)) {
      // Node also gives the code of a GOAWAY to the streams that the provider had accepted.
      const isRefused = resetCode === NGHTTP2_REFUSED_STREAM && resetCode !== this.#goAwayCode
      if (isRefused && head === undefined) reply.refused(streamRefused(target))
      else reply.lost(rpcError('RPC_CONNECTION_LOST', `${target.name}: ${this.#whyCutOff(resetCode)}`))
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

  #whyCutOff(resetCode: number): string {
    // Node also gives a code to the streams of a lost connection.
    if (resetCode === 0 || this.#session.destroyed) return 'the response was cut off'
    const reset = `the provider reset the stream with code ${resetCode}`
    if (!DUBBO_RESETS.includes(resetCode)) return reset
    return `${reset}, as Dubbo does when its thread pool is full; check its log and its setting threads`
  }
}

/** A request, and the part of its response that has arrived. */
interface Exchange {
  readonly target: Target
  readonly reply: LinkReply
  head: IncomingHttpHeaders | undefined
  trailers: IncomingHttpHeaders | undefined
  readonly chunks: Buffer[]
}

function streamRefused({ name }: Target): FenbuError {
  return rpcError('RPC_DRAINING', `${name}: the provider refused the stream`)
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
