import {
  abortable,
  copyOf,
  invalidOption,
  isThenable,
  type JsonSender,
  quotingIssues,
  type SchemaIssue,
  type SchemaResult,
  shownError,
} from '../../platform/base/index.ts'
import { EMPTY_TABLE, type MessageProperties } from '../../protocols/amqp/index.ts'
import type { ReceivedMessage } from '../connection/content.ts'
import type { Delivery, MessageContext } from '../consuming/delivery.ts'
import { mqClientError } from '../errors.ts'
import { slotOf } from '../topology/partitions.ts'
import { decodeBody, encodeBody, isJsonCodec, jsonCodec } from './codec.ts'
import type { KeyAndDelay } from './key-and-delay.ts'
import { HEADER, ROUTE_HEADERS, withHeaders } from './message-headers.ts'
import {
  applySendOptions,
  type PropertiesDraft,
  type ResolvedMessageOptions,
  type SendOptions,
} from './message-options.ts'
import { withSentBody } from './sent-bodies.ts'

/** Source of the application name, message id and timestamp that the client puts on every message. */
export interface Stamp {
  readonly application: string | undefined
  nextMessageId(): string
  wallMs(): number
  /** See `MessageClock.skippedMs`. */
  skippedMs(): number
}

/** The application's handler gets only the first two arguments. */
export type DeliveryHandler<Body> = (body: Body, context: MessageContext, delivery: Delivery) => unknown

/** Returns the handler with the consumer's time limit, or the same handler if there is none. */
export type HandlerLimit = <Body>(handler: DeliveryHandler<Body>) => DeliveryHandler<Body>

const PERSISTENT = 2
const TRANSIENT = 1
const ISSUES_SHOWN = 5
/** The end of a `Date` in JSON text. */
const JSON_DATE = /T\d\d:\d\d:\d\d\.\d{3}Z"/
/** The form of the ids that `Stamp.nextMessageId` returns. Messages that wait in a broker have it, so it must not change. */
const GENERATED_ID = /^[0-9a-z]{16,28}-\d+$/

/** The message format of one queue or topic: validates, encodes and decodes bodies, and builds the properties. */
export class MessageFormat {
  readonly #where: string
  readonly #options: ResolvedMessageOptions
  readonly #stamp: Stamp
  /** Resolves when all deliveries for batches have been validated. */
  #lastBatched: Promise<unknown> | undefined
  /** By handler, the turn of the last delivery that waits for an asynchronous codec. */
  readonly #lastDecoded = new Map<object, Promise<unknown>>()

  /** `where` is the prefix of error messages, such as `queue "deliveries"`. */
  constructor(where: string, options: ResolvedMessageOptions, stamp: Stamp) {
    this.#where = where
    this.#options = options
    this.#stamp = stamp
  }

  get contentType(): string {
    return this.#options.codec.contentType
  }

  get hasSchema(): boolean {
    return this.#options.schema !== undefined
  }

  /**
   * Validates an outgoing body as it is now; `body` is its encoded form. A JSON body is validated in the form in which its
   * consumer will get it. Throws `MQ_BODY_INVALID`, or rejects with it if the schema is asynchronous.
   */
  check(value: unknown, body: Uint8Array): Promise<void> | undefined {
    const { schema, codec } = this.#options
    if (schema === undefined) return undefined

    // Another `decode` may restore what JSON has converted.
    const isJson = body.length > 0 && isJsonCodec(codec) && codec.decode === jsonCodec.decode
    const result = schema['~standard'].validate(isJson ? jsonCodec.decode(body) : copyOf(value))
    if (result === undefined) return undefined
    const accept = (settled: SchemaResult<unknown>): undefined => {
      this.#accept(settled, isJson ? body : '')
    }
    return 'then' in result ? Promise.resolve(result).then(accept) : accept(result)
  }

  /** See `TopicCheck.bodyBytes`. */
  bodyBytes(json: string): number | Promise<number> {
    const isJson = isJsonCodec(this.#options.codec)
    if (isJson && !this.hasSchema) return Buffer.byteLength(json)
    const value: unknown = JSON.parse(json)
    const sizeIfValid = (result: { readonly issues?: readonly SchemaIssue[] | undefined }): number => {
      this.#accept(result, json)
      return isJson ? Buffer.byteLength(json) : this.encode(value).length
    }
    const result = this.#options.schema?.['~standard'].validate(value) ?? { issues: undefined }
    return 'then' in result ? Promise.resolve(result).then(sizeIfValid) : sizeIfValid(result)
  }

  /** Builds the properties of a new message. Throws `OPTION_…`. */
  properties(
    options: SendOptions,
    { key, delayMs }: KeyAndDelay,
    more?: MessageProperties,
  ): MessageProperties {
    const messageId = options.messageId ?? this.#stamp.nextMessageId()
    const nowMs = Math.floor(this.#stamp.wallMs())
    // One literal and assignments: spreading objects here would cost more than encoding the message.
    const properties: PropertiesDraft = {
      contentType: this.#options.codec.contentType,
      deliveryMode: this.#options.isReliable ? PERSISTENT : TRANSIENT,
      type: this.#options.type,
      messageId,
      timestamp: Math.floor(nowMs / 1_000),
    }
    if (this.#stamp.application !== undefined) properties.appId = this.#stamp.application
    if (options === NO_OPTIONS) return properties
    applySendOptions(this.#where, options, properties)
    const all = Object.assign(properties, more)
    const { expiresMs, priority } = options
    if (priority !== undefined && (key !== undefined || delayMs > 0))
      throw invalidOption(
        this.#where,
        'priority',
        priority,
        'none with a key or a delay, which depend on the order in the queue',
      )
    const dueMs = nowMs + this.#stamp.skippedMs() + Math.ceil(delayMs / 1_000) * 1_000
    const expiring =
      expiresMs === undefined ? all : withHeaders(all, [[HEADER.EXPIRES_AT, dueMs + expiresMs]])
    if (delayMs > 0) return delayed(this.#where, expiring, dueMs)
    if (key === undefined) return expiring
    return withHeaders(expiring, [
      [HEADER.KEY, key],
      [HEADER.SLOT, `${slotOf(key)}`],
    ])
  }

  /** Records whether an empty body stands for `undefined`, unless the codec is JSON, which encodes no value as zero bytes. */
  propertiesFor(value: unknown, body: Uint8Array, properties: MessageProperties): MessageProperties {
    if (body.length > 0 || isJsonCodec(this.#options.codec)) return properties
    return withHeaders(properties, [[HEADER.NO_BODY, value === undefined]])
  }

  /** Encodes `undefined` as an empty body. Throws `MQ_BODY_INVALID`. */
  encode(value: unknown): Uint8Array {
    if (value === undefined) return EMPTY_BODY
    try {
      return encodeBody(this.#options.codec, value)
    } catch (cause) {
      const what = `${this.#where}: the body cannot be encoded: ${shownError(cause)}`
      throw mqClientError('MQ_BODY_INVALID', what, { cause })
    }
  }

  /**
   * Decodes and validates a body, and returns the handler's result for it. Throws or rejects with `MQ_MESSAGE_REFUSED`,
   * which is never retried. Deliveries are decoded concurrently, and those for batches are also validated so,
   * but neither changes their order.
   */
  handle<Body>(
    delivery: Delivery,
    handler: DeliveryHandler<Body>,
    limit: HandlerLimit,
    isBatched: boolean,
  ): unknown {
    const limited = isBatched ? handler : limit(handler)
    const value = this.decode(delivery.message, senderOf(delivery.message.properties))
    const previous = this.#lastDecoded.get(handler)
    if (previous === undefined && !isThenable(value))
      return this.#handleDecoded(value, delivery, limited, isBatched)

    // Later messages wait for this one, so a codec that hangs is abandoned as a handler would be.
    const decoding = Promise.resolve(value).catch((cause: unknown) =>
      this.#undecodable(delivery.message, cause),
    )
    const decoded = limit((_, { signal }) => abortable(decoding, signal))(
      undefined,
      delivery.context,
      delivery,
    )
    const turn = Promise.allSettled([decoded, previous]).then(([outcome]) => outcome)
    this.#lastDecoded.set(handler, turn)

    return turn.then((outcome) => {
      if (this.#lastDecoded.get(handler) === turn) this.#lastDecoded.delete(handler)
      if (outcome.status === 'rejected') throw outcome.reason
      return this.#handleDecoded(outcome.value, delivery, limited, isBatched)
    })
  }

  #handleDecoded<Body>(
    value: unknown,
    delivery: Delivery,
    handler: DeliveryHandler<Body>,
    isBatched: boolean,
  ): unknown {
    if (!this.hasSchema) return start(value as Body, delivery, handler)
    const checked = this.#checked(value)
    const handle = (body: unknown): unknown =>
      withSentBody(
        body,
        () => this.#sentBody(delivery.message),
        () => start(body as Body, delivery, handler),
      )
    if (!isBatched) return checked.then(handle)
    const turn = Promise.allSettled([this.#lastBatched, checked]).then(() => undefined)
    this.#lastBatched = turn
    return turn.then(() => checked).then(handle)
  }

  /** Throws `MQ_MESSAGE_REFUSED`. The promise of an asynchronous codec is returned as it is. */
  decode(message: ReceivedMessage, sender: JsonSender): unknown {
    const { body, properties } = message
    const { codec } = this.#options
    const isEmpty = body.length === 0
    if (isEmpty && (codec.decode === jsonCodec.decode || meansUndefined(properties))) return undefined
    try {
      return decodeBody(codec, body, sender)
    } catch (cause) {
      return this.#undecodable(message, cause)
    }
  }

  /** See `DeadLetter.body`. Never rejects, because a body that fails here may be the reason for its dead letter. */
  async bodyOfDeadLetter(message: ReceivedMessage): Promise<unknown> {
    let body: unknown
    try {
      body = await this.decode(message, senderOf(message.properties))
      return this.hasSchema ? await this.#checked(copyOf(body)) : body
    } catch {
      return body
    }
  }

  #undecodable({ body }: ReceivedMessage, cause: unknown): undefined {
    // `meansUndefined` does not recognise a message without the header `NO_BODY` whose sender chose its id.
    if (body.length === 0) return undefined
    const what = `${this.#where}: the body cannot be decoded: ${shownError(cause)}`
    throw mqClientError('MQ_MESSAGE_REFUSED', what, { cause })
  }

  /** JSON is decoded again, because a schema may change its input. The values of another codec may have no JSON form. */
  #sentBody(message: ReceivedMessage): unknown {
    return this.#options.codec.decode === jsonCodec.decode
      ? this.decode(message, senderOf(message.properties))
      : Buffer.from(message.body).toString('base64')
  }

  /** Returns the schema's output, which may differ from its input. */
  async #checked(value: unknown): Promise<unknown> {
    const result = await this.#options.schema!['~standard'].validate(value)
    if (result.issues === undefined) return result.value
    throw this.#mismatch('MQ_MESSAGE_REFUSED', result.issues)
  }

  /** `json` is the text of the validated value, or empty if the schema got the value as it was given. */
  #accept(
    { issues }: { readonly issues?: readonly SchemaIssue[] | undefined },
    json: string | Uint8Array,
  ): void {
    if (issues === undefined) return
    const text = typeof json === 'string' ? json : new TextDecoder().decode(json)
    const advice = JSON_DATE.test(text)
      ? '; the schema gets a Date as its ISO text, which z.coerce.date() accepts and z.date() does not'
      : ''
    throw this.#mismatch('MQ_BODY_INVALID', issues, advice)
  }

  #mismatch(
    code: 'MQ_MESSAGE_REFUSED' | 'MQ_BODY_INVALID',
    issues: readonly SchemaIssue[],
    advice = '',
  ): Error {
    const first = issues.slice(0, ISSUES_SHOWN)
    const text = `${this.#where}: the body does not match the schema: ${first.map(issueText).join('; ')}${advice}`
    return quotingIssues(mqClientError(code, text), first)
  }
}

const EMPTY_BODY = new Uint8Array(0)
/** Default options, recognised by identity so that the common case skips validation. */
export const NO_OPTIONS: SendOptions = {}

/** fenbu always sets these properties, so a message without one of them is another program's. */
function senderOf({ messageId, type, timestamp }: MessageProperties): JsonSender {
  return messageId === undefined || type === undefined || timestamp === undefined ? 'exact' : 'javascript'
}

/** For an empty body. A stored message may lack the header. It then means `undefined` if fenbu generated its id. */
function meansUndefined({ headers, messageId = '' }: MessageProperties): boolean {
  const header = headers?.get(HEADER.NO_BODY)
  return typeof header === 'boolean' ? header : GENERATED_ID.test(messageId)
}

/** Calls the handler, unless the message has expired or the broker has taken it back. */
export function start<Body>(body: Body, delivery: Delivery, handler: DeliveryHandler<Body>): unknown {
  const probe = delivery.probe()
  if (probe) return probe.then(() => start(body, delivery, handler))
  const { startError } = delivery
  if (startError) throw startError
  return handler(body, delivery.context, delivery)
}

/**
 * Removes `expiration`, at which the broker would end each wait in the delay ladder. Throws `OPTION_INVALID` for keys in `CC`
 * or `BCC`, which the ladder cannot carry to the destination.
 */
function delayed(
  where: string,
  { expiration: _expiration, headers = EMPTY_TABLE, ...properties }: MessageProperties,
  dueMs: number,
): MessageProperties {
  for (const name of ROUTE_HEADERS) {
    const keys = headers.get(name)
    if (Array.isArray(keys) && keys.length > 0)
      throw invalidOption(
        where,
        `headers.${name}`,
        keys,
        'none with a delay; send one message to each destination',
      )
  }
  const kept = [...headers].filter(([name]) => !ROUTE_HEADERS.includes(name))
  return { ...properties, headers: new Map([...kept, [HEADER.DUE_AT, dueMs]]) }
}

function issueText({ path = [], message }: SchemaIssue): string {
  const steps = path.map((step) => String(typeof step === 'object' ? step.key : step))
  return steps.length === 0 ? message : `${steps.join('.')}: ${message}`
}
