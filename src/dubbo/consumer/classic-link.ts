import { connect, type Socket } from 'node:net'
import { type FenbuError, isFenbuError } from '../../platform/base/index.ts'
import type { Link, LinkEvents, LinkPeer, LinkReply, LinkRequest } from '../../rpc/client/index.ts'
import { rpcError } from '../../rpc/core/index.ts'
import { dubboError } from '../errors.ts'
import { HessianReader } from '../hessian/reader.ts'
import { type HessianValue, isNode, node } from '../hessian/value.ts'
import { withoutToken } from '../token.ts'
import { descriptorOf, impliedType } from '../types/java-type.ts'
import type { JavaTypes } from '../types/java-types.ts'
import { NO_VERSION } from '../versions.ts'
import {
  type ClassicFrame,
  ClassicFrames,
  encodeClassic,
  FLAGS,
  HEADER_BYTES,
  HESSIAN_2,
  STATUS_OK,
  serializationOf,
  textOf,
} from '../wire/classic.ts'
import { decodeTriple } from '../wire/triple.ts'
import { attachmentsFor, deliver, SERIALIZATION_ADVICE, type Target, Targets } from './target.ts'

const PROTOCOL_VERSION = '2.0.2'
const REQUEST: number = FLAGS.request | FLAGS.twoWay
const STATUS_BAD_REQUEST = 40
const STATUS_THREAD_POOL_EXHAUSTED = 100
/** The message of Dubbo's `ExceedPayloadLimitException`. */
const TOO_LARGE = /Data length too large: \d+, max payload: \d+/

/** One TCP connection to a dubbo:// provider. The protocol has no cancellation. */
export class ClassicLink implements Link {
  readonly #socket: Socket
  readonly #events: LinkEvents
  readonly #targets: Targets
  readonly #types: JavaTypes
  readonly #calls = new Map<bigint, { readonly target: Target; readonly reply: LinkReply }>()
  readonly #maxFrameBytes: number
  #lastId = 0n

  constructor(peer: LinkPeer, events: LinkEvents, maxFrameBytes: number, types: JavaTypes) {
    this.#events = events
    this.#targets = new Targets(peer, types)
    this.#types = types
    this.#maxFrameBytes = maxFrameBytes
    const frames = new ClassicFrames(maxFrameBytes)
    this.#socket = connect({ host: peer.host, port: peer.port, noDelay: true })
      .on('connect', () => events.ready())
      .on('drain', () => events.drained())
      .on('error', (error) => events.closed(error))
      .on('end', () => events.closed(new Error('the provider closed the connection')))
      .on('data', (chunk: Buffer) => {
        events.received()
        try {
          for (const frame of frames.push(chunk)) this.#receive(frame)
        } catch (error) {
          if (!isFenbuError(error)) throw error
          events.closed(error)
        }
      })
  }

  /** A request cannot be taken out of the socket's buffer, so from there on it counts as sent. */
  get isFull(): boolean {
    return this.#socket.writableNeedDrain || !this.#socket.writable
  }

  send({ method, args, metadata, timeoutMs }: LinkRequest, reply: LinkReply): () => void {
    const target = this.#targets.of(method)
    // The arguments were encoded for Triple, as one stream each. Here they share one.
    const { values, types } = decodeTriple(args)
    const { path, group, version = NO_VERSION } = target
    const attachments = {
      ...attachmentsFor(target, metadata),
      path,
      interface: method.service,
      version,
      timeout: String(timeoutMs),
      ...(group !== undefined && { group }),
    }
    const descriptors = (target.isDeclared ? types : impliedTypes(target, values)).map(descriptorOf).join('')
    const head = [PROTOCOL_VERSION, path, version, target.method, descriptors]
    const id = ++this.#lastId
    const tail = node('map', '', Object.entries(attachments).flat())
    const request = encodeClassic(REQUEST, 0, id, [...head, ...values, tail])
    // Dubbo cannot skip an oversized request, so it would fail the other calls of the connection too.
    if (target.payloadBytesMax > 0 && request.length - HEADER_BYTES > target.payloadBytesMax)
      throw rpcError(
        'RPC_PAYLOAD_TOO_LARGE',
        `the request of ${target.name} has ${request.length - HEADER_BYTES} bytes; the provider's payload is ${target.payloadBytesMax}`,
      )
    this.#socket.write(request)
    this.#calls.set(id, { target, reply })
    return () => this.#calls.delete(id)
  }

  ping(): void {
    this.#socket.write(encodeClassic(REQUEST | FLAGS.event, 0, ++this.#lastId, [null]))
  }

  close(): void {
    this.#socket.destroy()
  }

  #receive(frame: ClassicFrame): void {
    const { flags, id, body, bodyBytes } = frame
    if (flags & FLAGS.request) {
      if (!(flags & FLAGS.event)) return
      // An event is a heartbeat, or `R` from a provider that is shutting down.
      if (textOf(frame) === 'R') this.#events.goAway()
      else if (flags & FLAGS.twoWay && !this.#socket.writableNeedDrain)
        this.#socket.write(encodeClassic(FLAGS.event, STATUS_OK, id, [null]))
      return
    }
    const call = this.#calls.get(id)
    if (call === undefined) return
    this.#calls.delete(id)
    const { target, reply } = call
    if (body.length < bodyBytes) {
      const what = `the result of ${target.name} has ${bodyBytes} bytes; maxFrameBytes is ${this.#maxFrameBytes}`
      reply.failed(rpcError('RPC_PAYLOAD_TOO_LARGE', what, { outcome: 'executed' }))
    } else if (frame.status === STATUS_OK) deliver(target, this.#types, reply, () => answerIn(frame))
    else if (frame.status === STATUS_THREAD_POOL_EXHAUSTED) reply.refused(errorOf(target, frame))
    else reply.failed(errorOf(target, frame))
  }
}

function errorOf({ name, token }: Target, frame: ClassicFrame): FenbuError {
  const { status } = frame
  const reason = textOf(frame) ?? `the reason is unreadable, in the serialization ${serializationOf(frame)}`
  const [line = ''] = withoutToken(reason, token).split('\n', 1)
  const message = `${name} failed with Dubbo status ${status}: ${line}`
  if (status === STATUS_THREAD_POOL_EXHAUSTED) return rpcError('RPC_OVERLOADED', message)
  if (TOO_LARGE.test(line)) return rpcError('RPC_PAYLOAD_TOO_LARGE', message, { outcome: 'unknown' })
  return rpcError(
    'RPC_INTERNAL',
    status === STATUS_BAD_REQUEST ? `${message}; ${SERIALIZATION_ADVICE}` : message,
  )
}

/** The body starts with 0 for an exception, 1 for a value or 2 for null, plus 3 if attachments follow. */
function answerIn(frame: ClassicFrame): { isException: boolean; value: HessianValue } {
  const reader = new HessianReader(frame.body)
  const kind = serializationOf(frame) === HESSIAN_2 ? reader.value() : undefined
  if (typeof kind !== 'number' || kind < 0 || kind > 5)
    throw dubboError('DUBBO_MESSAGE_INVALID', 'the response is not a result in Hessian 2')
  return { isException: kind % 3 === 0, value: kind % 3 === 2 ? null : reader.value() }
}

function impliedTypes({ name }: Target, values: readonly HessianValue[]): readonly string[] {
  return values.map((value, at) => {
    const type = isNode(value) && value.kind === 'object' ? value.type : impliedType(value)
    if (type !== undefined) return type
    throw dubboError(
      'DUBBO_SIGNATURE_MISSING',
      `${name}: dubbo:// needs the Java type of argument ${at + 1}; declare the method in interfaces`,
    )
  })
}
