import { FenbuError, isFenbuError } from '../../platform/base/index.ts'
import type { MessageProperties } from '../../protocols/amqp/index.ts'
import type { KeyAndDelay } from '../messages/key-and-delay.ts'
import { HEADER, withHeaders } from '../messages/message-headers.ts'
import type { Declaration } from '../topology/topology.ts'

/** The target of a publish, with the declarations that it needs. */
export interface Destination extends Declaration {
  /** Label for error messages, such as `queue "deliveries"`. */
  readonly name: string
  readonly exchange: string
  readonly routingKey: string
  /** True if a message that reaches no queue is an error. */
  readonly mandatory: boolean
  /** What the message needs after its confirm. The broker does not tell the sender if one of these has been deleted. */
  readonly downstream?: Declaration
}

/** A queue or topic as its senders see it. */
export interface Target {
  /** Label for error messages. */
  readonly name: string
  readonly isOrdered: boolean
  destination(message: KeyAndDelay): Destination
}

/** The property of a queue or topic handle that holds its `Target`. */
export const TARGET: unique symbol = Symbol('fenbu.mq.target')

/** Estimated memory per message apart from its body, in bytes. */
const COST_BYTES = 512

/** An encoded message with its destination and time limit. */
export interface Envelope {
  readonly destination: Destination
  readonly properties: MessageProperties
  readonly body: Uint8Array
  readonly timeoutMs: number
  /** True if the message does not time out while the broker blocks publishers. */
  readonly outlastsBlocking?: boolean
  readonly signal?: AbortSignal | undefined
  /** The message keeps its position, but is sent only once this has resolved. A rejection fails it. */
  readonly ready?: Promise<unknown> | undefined
}

/** State of one message in the publisher, until it is confirmed or has failed. */
export class OutgoingMessage {
  readonly envelope: Envelope
  /** Bytes that count against the publisher's limits. */
  readonly cost: number
  /** Deadline on the monotonic clock. */
  dueMs: number
  /** True once it has been written to a channel, so that the broker may have it. */
  wasWritten = false
  /** True if the answer to an earlier write was lost, so that a refusal of the resend proves nothing. */
  mayHaveArrived = false
  /** Set by `basic.return`; the confirm that follows fails the message with this error. */
  returned: FenbuError | undefined
  #settle: ((error: unknown) => void) | undefined

  /** `settle` is called once, without an error if the broker confirmed the message. */
  constructor(envelope: Envelope, nowMs: number, settle: (error: unknown) => void) {
    this.envelope = envelope
    this.cost = envelope.body.length + COST_BYTES
    this.dueMs = nowMs + envelope.timeoutMs
    this.#settle = settle
  }

  get destination(): Destination {
    return this.envelope.destination
  }

  /** True once it has been confirmed, has failed or was aborted. */
  get isSettled(): boolean {
    return this.#settle === undefined
  }

  settle(error?: unknown): void {
    const settle = this.#settle
    this.#settle = undefined
    settle?.(
      this.mayHaveArrived && error !== this.envelope.signal?.reason ? withUnknownOutcome(error) : error,
    )
  }

  /** The properties for the next write; a resend is flagged as such. */
  get propertiesNow(): MessageProperties {
    const { properties } = this.envelope
    return this.wasWritten ? withHeaders(properties, [[HEADER.RESENT, true]]) : properties
  }
}

function withUnknownOutcome(error: unknown): unknown {
  if (!isFenbuError(error) || error.outcome !== 'not-executed') return error
  const message = `${error.message} (an unconfirmed earlier copy may have arrived)`
  return new FenbuError(error.code, 'unknown', message, { cause: error })
}
