import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import { FenbuError, isFenbuError, type Timer } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { type RemoteFailure, rpcError, TIMEOUT_MS_MAX } from '../../rpc/core/index.ts'
import type { Backend, BodyBudget, CallAnswer, OpenedCall } from '../../rpc/http/index.ts'
import { failureOf } from '../../rpc/server/index.ts'
import { withRoutingTag } from '../tags.ts'
import { checkToken, TOKEN } from '../token.ts'
import { fromJava } from '../types/from-java.ts'
import type { JavaType } from '../types/java-type.ts'
import type { JavaTypes } from '../types/java-types.ts'
import { toJava } from '../types/to-java.ts'
import { fromDubboVersion } from '../versions.ts'
import { attachmentsOf } from '../wire/attachments.ts'
import {
  CONTENT_TYPE,
  decodeTriple,
  EXCEPTION_HEADER,
  encodeTriple,
  FRAME_HEADER_BYTES,
  PUSHBACK_HEADER,
  REFUSAL_HEADER,
  USER_AGENT,
} from '../wire/triple.ts'
import { exceptionFor } from './exception.ts'

/** State shared by the calls of one server. */
export interface Serving {
  readonly backend: Backend
  readonly types: JavaTypes
  readonly bodies: BodyBudget
  readonly maxFrameBytes: number
  readonly token: string | undefined
}

/** Timeout of a call that sends none, in ms. */
const TIMEOUT_MS_DEFAULT = 10_000
/** Time for a request to arrive, and for a response to be read, in ms. */
const TRANSFER_MS = 30_000
const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 }
/** `RpcException.BIZ_EXCEPTION`: the method threw. */
const BUSINESS_EXCEPTION = '3'

/** The gRPC statuses of calls that did not run. Any other such call gets INVALID_ARGUMENT. */
const STATUSES: ReadonlyMap<string, number> = new Map([
  ['RPC_DEADLINE_EXCEEDED', 4],
  ['RPC_UNAUTHORIZED', 7],
  ['RPC_OVERLOADED', 8],
  ['RPC_PAYLOAD_TOO_LARGE', 8],
  ['GOVERNANCE_LIMITED', 8],
  ['GOVERNANCE_OVERLOADED', 8],
  ['GOVERNANCE_BULKHEAD_FULL', 8],
  ['RPC_NO_SUCH_SERVICE', 12],
  ['RPC_NO_SUCH_METHOD', 12],
  ['RPC_DRAINING', 14],
])
const INVALID_ARGUMENT = 3

/** One call on an HTTP/2 stream. The request is read before admission, because its types select the overload. */
export class TripleCall implements CallAnswer {
  readonly #stream: ServerHttp2Stream
  readonly #headers: IncomingHttpHeaders
  readonly #peer: string
  readonly #serving: Serving
  #chunks: Buffer[] = []
  #bytes = 0
  #transfer: Timer | undefined
  #opened: OpenedCall | undefined
  #resultType: JavaType | undefined
  #name = ''
  #answered = false

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, peer: string, serving: Serving) {
    this.#stream = stream
    this.#headers = headers
    this.#peer = peer
    this.#serving = serving
  }

  receive(): void {
    this.#limitTransfer()
    this.#stream
      .on('data', (chunk: Buffer) => this.#guarded(() => this.#collect(chunk)))
      .on('end', () => this.#guarded(() => this.#start()))
      // `close` follows.
      .on('error', () => {})
      .on('close', () => {
        this.#transfer?.cancel()
        this.#release()
        if (!this.#answered) this.#opened?.abandon(rpcError('RPC_CANCELLED', `${this.#name} was cancelled`))
        this.#answered = true
      })
    const { token } = this.#serving
    if (token !== undefined) this.#guarded(() => checkToken(token, this.#headers[TOKEN]))
  }

  result(value: unknown): void {
    const { types, maxFrameBytes } = this.#serving
    const java = toJava(value, this.#resultType, `${this.#name}: result`, types)
    const body = encodeTriple({ values: [java], types: [] })
    if (body.length > maxFrameBytes + FRAME_HEADER_BYTES)
      throw rpcError(
        'RPC_PAYLOAD_TOO_LARGE',
        `the result of ${this.#name} has ${body.length} bytes; maxFrameBytes is ${maxFrameBytes}`,
      )
    this.#respond({}, body)
  }

  /** A handler's error becomes a Java exception. A refusal or an expired deadline becomes a gRPC status. */
  failure(failure: RemoteFailure, thrown?: unknown): void {
    if (failure.outcome === 'not-executed' && STATUSES.has(failure.code)) this.#refuse(failure)
    else if (failure.code === 'RPC_DEADLINE_EXCEEDED' && failure.outcome === 'unknown')
      this.#respond(statusOf(failure))
    else {
      const exception = exceptionFor(
        failure,
        thrown,
        this.#serving.types,
        this.#headers['user-agent'] !== USER_AGENT,
      )
      const body = encodeTriple({ values: [exception], types: [] })
      this.#respond({ [EXCEPTION_HEADER]: BUSINESS_EXCEPTION }, body)
    }
  }

  stream(): void {
    const error = rpcError(
      'RPC_STREAMS_UNSUPPORTED',
      `${this.#name} returned a stream; only unary calls are supported`,
    )
    this.#opened?.abandon(error)
    this.failure(failureOf(error))
  }

  #collect(chunk: Buffer): void {
    const { bodies, maxFrameBytes } = this.#serving
    if (this.#bytes + chunk.length > maxFrameBytes + FRAME_HEADER_BYTES)
      throw rpcError('RPC_PAYLOAD_TOO_LARGE', `the request exceeds maxFrameBytes, which is ${maxFrameBytes}`)
    bodies.take(chunk.length)
    this.#bytes += chunk.length
    this.#chunks.push(chunk)
  }

  #start(): void {
    // Node also ends a stream that was reset.
    if (this.#stream.closed || this.#stream.destroyed) return
    const { backend, types, token } = this.#serving
    const headers = this.#headers
    const body = Buffer.concat(this.#chunks)
    this.#release()
    this.#transfer?.cancel()
    const [service, javaName] = namesOf(headers)
    const { values, types: erased } = decodeTriple(body)
    const method = types.resolve(service, javaName, erased, values.length)
    if (method === undefined)
      throw rpcError(
        'RPC_NO_SUCH_METHOD',
        `${service} declares no single method ${javaName}(${erased.join(', ')})`,
      )
    this.#name = `${service}.${method}`
    this.#resultType = types.signature(service, method)?.result
    const head = {
      service,
      method,
      group: String(headers['tri-service-group'] || 'default'),
      version: fromDubboVersion(String(headers['tri-service-version'] ?? '')),
      metadata: withRoutingTag(attachmentsOf(headers, token && TOKEN)),
      timeoutMs: timeoutOf(String(headers['grpc-timeout'])),
      peer: this.#peer,
      principal: undefined,
    }
    this.#opened = backend.open(head, this)
    this.#opened.hold(body.length)
    this.#opened.run(values.map((value, at) => fromJava(value, `${this.#name}: args[${at}]`, types)))
  }

  #guarded(step: () => void): void {
    if (this.#answered) return
    try {
      step()
    } catch (cause) {
      const error = isFenbuError(cause)
        ? cause
        : new FenbuError('RPC_REQUEST_INVALID', 'not-executed', 'the request cannot be read', { cause })
      this.#opened?.abandon(error)
      this.#release()
      this.#refuse(failureOf(error))
    }
  }

  #refuse(failure: RemoteFailure): void {
    const retryAfterMs = (failure.details as { retryAfterMs?: number } | undefined)?.retryAfterMs
    this.#respond({
      ...statusOf(failure),
      [REFUSAL_HEADER]: failure.code,
      ...(typeof retryAfterMs === 'number' && { [PUSHBACK_HEADER]: String(Math.ceil(retryAfterMs)) }),
    })
  }

  #respond(headers: Readonly<Record<string, string>>, body?: Uint8Array): void {
    const stream = this.#stream
    if (this.#answered || stream.closed || stream.destroyed) return
    this.#answered = true
    this.#limitTransfer()
    const head = { ':status': 200, 'content-type': CONTENT_TYPE, ...headers }
    if (body === undefined) {
      stream.respond(head, { endStream: true })
      return
    }
    stream.respond(head, { waitForTrailers: true })
    stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
    stream.end(body)
  }

  #limitTransfer(): void {
    this.#transfer?.cancel()
    this.#transfer = nodeTimers.after(TRANSFER_MS, () => this.#stream.close(constants.NGHTTP2_CANCEL))
  }

  #release(): void {
    this.#serving.bodies.release(this.#bytes)
    this.#bytes = 0
    this.#chunks = []
  }
}

function statusOf({ code, message }: RemoteFailure): Record<string, string> {
  return {
    'grpc-status': String(STATUSES.get(code) ?? INVALID_ARGUMENT),
    // The round trip through UTF-8 replaces lone surrogates.
    'grpc-message': encodeURIComponent(Buffer.from(message.slice(0, 500)).toString()),
  }
}

function namesOf(headers: IncomingHttpHeaders): readonly [service: string, method: string] {
  const [, service, method, rest] = String(headers[':path']).split('/')
  const isGrpc = headers[':method'] === 'POST' && headers['content-type']?.startsWith('application/grpc')
  if (!isGrpc || !service || !method || rest !== undefined)
    throw rpcError('RPC_REQUEST_INVALID', 'send POST /<interface>/<method> as application/grpc')
  return [decodeURIComponent(service), decodeURIComponent(method)]
}

function timeoutOf(header: string): number {
  const [, count, unit] = /^(\d{1,8})([HMSmun])$/.exec(header) ?? []
  if (unit === undefined) return TIMEOUT_MS_DEFAULT
  return Math.min(Math.ceil(Number(count) * UNIT_MS[unit]!), TIMEOUT_MS_MAX)
}
