import { HEADER } from '../messages/message-headers.ts'
import type { Envelope, OutgoingMessage } from './outgoing-message.ts'

interface Held {
  readonly message: OutgoingMessage
  isReady: boolean
}

/**
 * The messages that wait for their `Envelope.ready`, and the later ones that must not overtake them: those with the same key
 * for the same queue or exchange. Other messages pass, so a slow schema delays no other queue or key.
 */
export class HeldMessages {
  /** By `streamOf`, in call order. */
  readonly #streams = new Map<string, Set<Held>>()
  readonly #release: (messages: readonly OutgoingMessage[]) => void

  /** `release` is never called synchronously. */
  constructor(release: (messages: readonly OutgoingMessage[]) => void) {
    this.#release = release
  }

  *[Symbol.iterator](): Iterator<OutgoingMessage> {
    for (const stream of this.#streams.values()) for (const { message } of stream) yield message
  }

  /** Returns false if the message need not wait. */
  hold(message: OutgoingMessage): boolean {
    const { ready } = message.envelope
    if (ready === undefined && this.#streams.size === 0) return false
    const name = streamOf(message.envelope)
    const stream = this.#streams.get(name)
    if (ready === undefined && stream === undefined) return false
    const held = { message, isReady: ready === undefined }
    this.#streams.set(name, (stream ?? new Set<Held>()).add(held))
    ready?.then(
      () => {
        held.isReady = true
        this.#advance(message)
      },
      (error: unknown) => message.settle(error ?? new Error('the schema failed without a reason')),
    )
    return true
  }

  /** Releases the messages that waited only for this one. */
  failed(message: OutgoingMessage): void {
    if (this.#streams.size > 0) queueMicrotask(() => this.#advance(message))
  }

  #advance({ envelope }: OutgoingMessage): void {
    const name = streamOf(envelope)
    const stream = this.#streams.get(name)
    if (stream === undefined) return
    const released: OutgoingMessage[] = []
    for (const held of stream) {
      if (!held.isReady && !held.message.isSettled) break
      stream.delete(held)
      if (!held.message.isSettled) released.push(held.message)
    }
    if (stream.size === 0) this.#streams.delete(name)
    this.#release(released)
  }
}

/** The topics of an exchange count as one stream, because a subscription with a wildcard receives several. */
function streamOf({ destination: { exchange, routingKey }, properties }: Envelope): string {
  return JSON.stringify([exchange, exchange === '' && routingKey, properties.headers?.get(HEADER.KEY)])
}
