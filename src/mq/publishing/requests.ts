import {
  describeError,
  invalidOption,
  isFenbuError,
  isThenable,
  propertyOf,
  shortened,
  shownError,
  TIMER_MS_MAX,
  type Timer,
  withTimeout,
} from '../../platform/base/index.ts'
import { isPublicError } from '../../platform/base/internal.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { FieldTable, FieldValue, MessageProperties } from '../../protocols/amqp/index.ts'
import type { ClientCore } from '../client-core.ts'
import type { Delivery } from '../consuming/delivery.ts'
import { mqClientError } from '../errors.ts'
import type { Failure } from '../failures/retry-policy.ts'
import type { MessageFormat } from '../messages/message-format.ts'
import { HEADER } from '../messages/message-headers.ts'
import type { SendOptions } from '../messages/message-options.ts'
import type { Destination, Target } from './outgoing-message.ts'
import { REPLIES_PREFIX, ReplyQueue } from './reply-queue.ts'

/** Longest time for which a handled request waits for the confirm of its reply on a working connection, in ms. */
const REPLY_WAIT_MS = 2_000
/** Maximum number of pending requests. */
const REQUESTS_MAX = 10_000
/** Maximum lengths of the error and of its code in a failure reply. */
const ERROR_CHARS_MAX = 1_000
const CODE_CHARS_MAX = 200

interface Waiting {
  readonly answered: (reply: unknown) => void
  readonly failed: (error: unknown) => void
  readonly format: MessageFormat
  /** The number of messages that the client had sent again before this request. */
  readonly resentBefore: number
}

/** Request/reply over queues: tracks a client's pending requests and consumes their replies. */
export class Requests {
  readonly #core: ClientCore
  /** Pending requests by correlation id. */
  readonly #waiting = new Map<string, Waiting>()
  #newestQueue: ReplyQueue | undefined
  #queues = 0
  /** True once a reply queue has been ready. From then on, the wait for another counts against a request's time limit. */
  #hasListened = false

  constructor(core: ClientCore) {
    this.#core = core
  }

  /** Rejects as `ClientCore.send` does, and with `MQ_REPLY_TIMEOUT`, `MQ_REQUEST_FAILED` and `MQ_REQUEST_SKIPPED`. */
  async request(
    destination: Target,
    format: MessageFormat,
    body: unknown,
    options: SendOptions,
  ): Promise<unknown> {
    const timeoutMs = this.#core.timeoutMs(destination.name, options)
    const { signal, messageId = this.#core.stamp.nextMessageId() } = options
    signal?.throwIfAborted()
    for (const name of ['delayMs', 'at'] as const)
      if (options[name] !== undefined)
        throw invalidOption(destination.name, name, options[name], 'none for a request')
    if (this.#waiting.size >= REQUESTS_MAX)
      throw mqClientError(
        'MQ_TOO_MUCH_WAITING',
        `${destination.name}: ${REQUESTS_MAX} requests are already waiting for replies`,
      )
    // The caller may give one id to several requests.
    const correlationId = this.#waiting.has(messageId) ? this.#core.stamp.nextMessageId() : messageId
    const queue = this.#replyQueue()
    queue.retain()
    // A reply is lost unless its queue exists.
    const { ready } = queue
    let finish = (): void => {}
    const reply = new Promise<unknown>((answered, failed) => {
      const late = (): void =>
        failed(
          mqClientError(
            'MQ_REPLY_TIMEOUT',
            `${destination.name}: no reply within ${timeoutMs} ms (timeoutMs, default mq.sendTimeoutMs)`,
          ),
        )
      let timer: Timer | undefined
      let isFinished = false
      const startTimer = (): void => {
        if (!isFinished) timer = this.#core.world.timers.after(timeoutMs, late)
      }
      if (ready && !this.#hasListened) ready.then(startTimer, failed)
      else startTimer()
      const onAbort = (): void => failed(signal?.reason)
      signal?.addEventListener('abort', onAbort, { once: true })
      this.#waiting.set(correlationId, {
        answered,
        failed,
        format,
        resentBefore: this.#core.publisher.counters.resent,
      })
      finish = () => {
        isFinished = true
        timer?.cancel()
        signal?.removeEventListener('abort', onAbort)
        this.#waiting.delete(correlationId)
      }
    })
    try {
      // The request expires with its timeout, so that it is not handled after the caller has given up.
      const limits = { ...options, messageId, expiresMs: options.expiresMs ?? timeoutMs }
      const more = {
        properties: { replyTo: queue.name, correlationId },
        ready,
        ...(options.expiresMs == null && { timeoutMs }),
      }
      const [answer] = await Promise.all([reply, this.#core.send(destination, format, body, limits, more)])
      return answer
    } finally {
      finish()
      queue.release()
    }
  }

  /** Fails all pending requests. */
  end(): void {
    const error = mqClientError('MQ_CLOSED', 'the client was closed before the reply', { outcome: 'unknown' })
    for (const { failed } of this.#waiting.values()) failed(error)
  }

  #replyQueue(): ReplyQueue {
    if (this.#newestQueue?.takesRequests) return this.#newestQueue
    this.#newestQueue?.release()

    const core = this.#core
    const timeoutMs = this.#hasListened ? TIMER_MS_MAX : core.timeoutMs('mq', {})
    const queue = new ReplyQueue(core, `${core.id}${this.#queues++}`, timeoutMs, (reply) =>
      this.#received(reply),
    )
    queue.ready?.then(
      () => {
        this.#hasListened = true
      },
      // The requests fail with this error.
      () => undefined,
    )
    this.#newestQueue = queue
    return queue
  }

  /** Settles the matching request; a reply without one is dropped. */
  #received({ message }: Delivery): void {
    const { properties } = message
    const waiting = this.#waiting.get(properties.correlationId ?? '')
    if (waiting === undefined) return
    const failure = properties.headers?.get(HEADER.ERROR)
    if (typeof failure === 'string' && properties.headers!.get(HEADER.SKIPPED) === true) {
      // A second copy of the request may still run.
      const mayHaveCopy = this.#core.publisher.counters.resent > waiting.resentBefore
      waiting.failed(mqClientError('MQ_REQUEST_SKIPPED', failure, mayHaveCopy ? { outcome: 'unknown' } : {}))
      return
    }
    if (typeof failure === 'string') {
      const code = properties.headers!.get(HEADER.ERROR_CODE)
      const cause = Object.assign(new Error(failure), code === undefined ? {} : { code })
      waiting.failed(mqClientError('MQ_REQUEST_FAILED', failure, { cause }))
      return
    }
    try {
      // Every reply of fenbu has a message id.
      const reply = waiting.format.decode(
        message,
        properties.messageId === undefined ? 'exact' : 'javascript',
      )
      // The request's time limit also applies while an asynchronous codec works.
      if (isThenable(reply)) reply.then(waiting.answered, waiting.failed)
      else waiting.answered(reply)
    } catch (error) {
      waiting.failed(error)
    }
  }
}

/**
 * Publishes the result of a handler. Never rejects, because the handler has done its work and must not run again: if the
 * result cannot be encoded or sent, that is reported here and to the requester.
 */
export async function replyWithResult(
  core: ClientCore,
  format: MessageFormat,
  delivery: Delivery,
  value: unknown,
): Promise<void> {
  // `close` has abandoned the handler, and another consumer answers the request.
  if (isFenbuError(delivery.signal.reason, 'MQ_CLOSED')) return

  const sent = reply(core, format, delivery, { value }).catch((cause: unknown) => {
    const what = `the request to ${JSON.stringify(delivery.routingKey)} was handled, but its reply was not sent`
    warn(`${what} (message ${messageIdOf(delivery)}): ${describeError(cause)}`, { type: 'FenbuConsumer' })
    sendFailure(core, format, delivery, `${what}; ${whereLogged(delivery)}`, cause)
  })
  await waitForReply(core, delivery.message.properties.replyTo!, sent)
}

/** Waits for `sent`, the confirm of a reply to `queue`, unless that queue alone is stalled. `sent` must not reject. */
export async function waitForReply(core: ClientCore, queue: string, sent: Promise<void>): Promise<void> {
  // A reply queue on a node that hangs confirms nothing, and the requests of other clients must not wait for it.
  const { stalledReplyQueues, publishing, world } = core
  // While the whole connection is down or blocked, the wait keeps replies from filling the send buffer.
  while (publishing.state !== 'connected' || !stalledReplyQueues.has(queue)) {
    const isOverdue = await withTimeout<unknown>(world.unrefTimers, REPLY_WAIT_MS, sent, () => true)
    if (!isOverdue) return
    if (publishing.state !== 'connected') continue
    stalledReplyQueues.add(queue)
    void sent.then(() => stalledReplyQueues.delete(queue))
  }
}

/**
 * Tells the requester that its request was dead-lettered. It gets the message of a public error (see `isPublicError`), or of
 * the application's own error in `nonRetryable`. Any other may name an engine or quote a driver, and stays with the consumer.
 */
export function replyWithFailure(
  core: ClientCore,
  format: MessageFormat,
  delivery: Delivery,
  { error, decision }: Failure,
): void {
  const isNonRetryable = decision !== undefined && decision.delayMs === undefined
  const isPublic = isFenbuError(error) ? isPublicError(error) : isNonRetryable
  const hidden = `the request to ${JSON.stringify(delivery.routingKey)} failed; ${whereLogged(delivery)}`
  sendFailure(core, format, delivery, isPublic ? shownError(error) : hidden, error)
}

function whereLogged(delivery: Delivery): string {
  return `the error is in its consumer's log, under the message id ${messageIdOf(delivery)}`
}

function messageIdOf({ messageId }: Delivery): string {
  return messageId ?? '(without id)'
}

/**
 * Publishes `text` and the code of `error` in the background, if the message is a request of a fenbu client. Other clients
 * do not know the error's header, and would take the empty body for a result. Without the reply, the requester times out.
 */
function sendFailure(
  core: ClientCore,
  format: MessageFormat,
  delivery: Delivery,
  text: string,
  error: unknown,
): void {
  if (!delivery.message.properties.replyTo?.startsWith(REPLIES_PREFIX)) return
  reply(core, format, delivery, { headers: failureHeaders(text, error) }).catch(() => undefined)
}

/** Tells the requester in the background that its request will not run. Without the reply, it times out. */
export function replyWithSkip(
  core: ClientCore,
  format: MessageFormat,
  delivery: Delivery,
  reason: string,
): void {
  const headers = new Map<string, FieldValue>([
    [HEADER.ERROR, `the consumer of ${JSON.stringify(delivery.subscription)} is overloaded: ${reason}`],
    [HEADER.SKIPPED, true],
  ])
  reply(core, format, delivery, { headers }).catch(() => undefined)
}

/** The reply outlives the delivery's channel: a redelivery of a handled request is skipped, and would get none. */
async function reply(
  core: ClientCore,
  format: MessageFormat,
  { message }: Delivery,
  answer: { readonly value: unknown } | { readonly headers: FieldTable },
): Promise<void> {
  const { replyTo, correlationId, messageId } = message.properties
  if (replyTo === undefined) return
  const correlation = correlationId ?? messageId
  const properties: MessageProperties = {
    contentType: format.contentType,
    messageId: core.stamp.nextMessageId(),
    ...(correlation !== undefined && { correlationId: correlation }),
    ...('headers' in answer && answer),
  }
  const body = format.encode('value' in answer ? answer.value : undefined)
  const all = 'value' in answer ? format.propertiesFor(answer.value, body, properties) : properties
  await publishReply(core, replyTo, body, all)
}

/** Replies to one queue are sent in the order of the calls. Settles as `Publisher.send` does. */
export function publishReply(
  core: ClientCore,
  replyTo: string,
  body: Uint8Array,
  properties: MessageProperties,
): Promise<void> {
  const destination: Destination = {
    name: `reply to ${JSON.stringify(replyTo)}`,
    exchange: '',
    routingKey: replyTo,
    // The requester may have gone.
    mandatory: false,
    steps: [],
  }
  return core.publisher.send({
    destination,
    properties,
    body,
    timeoutMs: core.timeoutMs(destination.name, {}),
  })
}

function failureHeaders(text: string, error: unknown): FieldTable {
  const headers = new Map<string, FieldValue>([[HEADER.ERROR, shortened(text, ERROR_CHARS_MAX)]])
  const code = codeOf(error)
  return code === undefined ? headers : headers.set(HEADER.ERROR_CODE, code)
}

function codeOf(error: unknown): string | number | undefined {
  const code = propertyOf(error, 'code')
  if (typeof code === 'string') return code.slice(0, CODE_CHARS_MAX)
  return Number.isFinite(code) ? (code as number) : undefined
}
