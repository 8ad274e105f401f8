import type { FenbuError } from '../../base/index.ts'
import type { MessageProperties } from '../core/index.ts'
import { HEADER, withHeaders } from './message-headers.ts'
import type { Declaration } from './topology.ts'

/** Where messages go. */
export interface Destination extends Declaration {
  /** For people: `queue "deliveries"`. */
  readonly name: string
  readonly exchange: string
  readonly routingKey: string
  /** A message that reaches no queue is an error. */
  readonly mandatory: boolean
}

/** What the client holds for a message beside its body, about, bytes. */
const COST_BYTES = 512

/** What is sent, and how long it has. */
export interface Letter {
  readonly destination: Destination
  readonly properties: MessageProperties
  readonly body: Uint8Array
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
}

/** One message, until it is safe or given up. */
export class Outgoing {
  readonly letter: Letter
  /** Bytes that it counts for. */
  readonly cost: number
  /** On the monotonic clock: then it is given up. */
  readonly dueMs: number
  /** It went out at least once: the broker may have it. */
  wasWritten = false
  /** The broker gave it back, and confirms it next. */
  returned: FenbuError | undefined
  #settle: ((error: unknown) => void) | undefined

  /** `settle` is called once; without an error the message is safe. */
  constructor(letter: Letter, nowMs: number, settle: (error: unknown) => void) {
    this.letter = letter
    this.cost = letter.body.length + COST_BYTES
    this.dueMs = nowMs + letter.timeoutMs
    this.#settle = settle
  }

  get destination(): Destination {
    return this.letter.destination
  }

  /** Nobody waits for it any more. */
  get isOver(): boolean {
    return this.#settle === undefined
  }

  settle(error?: unknown): void {
    const settle = this.#settle
    this.#settle = undefined
    settle?.(error)
  }

  /** As they go out now: one that was sent before says so. */
  get propertiesNow(): MessageProperties {
    const { properties } = this.letter
    return this.wasWritten ? withHeaders(properties, [[HEADER.RESENT, true]]) : properties
  }
}
