import { LinkedList, type ListNode } from '../../platform/base/index.ts'
import { ByteWriter, crc32 } from '../../platform/bytes/index.ts'
import { type FieldTable, withWireTypes, writeEntry } from '../../protocols/amqp/index.ts'
import { HEADER, isDeliveryHeader } from '../messages/message-headers.ts'

/**
 * The values that identify one attempt of a message across redeliveries and duplicates. The message id alone is not
 * enough: senders may give one id to several messages, such as all events of an order, or one command for many keys.
 * A message with the identity of a finished attempt is skipped, so it covers whatever a handler may act on.
 */
export interface AttemptIdentity {
  readonly messageId: string
  readonly attempt: number
  readonly routingKey: string
  readonly type: string | undefined
  readonly key: string | undefined
  readonly replyTo: string | undefined
  readonly correlationId: string | undefined
  readonly bodyCrc: number
  readonly headersCrc: number
  readonly replays: number
}

const entryWriter = new ByteWriter()

/** Checksum of the application's headers and the due time. It ignores their order, which RabbitMQ changes when it adds one. */
export function headersCrcOf(headers: FieldTable | undefined): number {
  if (headers === undefined) return 0
  let sum = 0
  for (const [name, value] of withWireTypes(headers)) {
    if (isDeliveryHeader(name) && name !== HEADER.DUE_AT) continue
    entryWriter.truncate(0)
    writeEntry(entryWriter, name, value)
    sum = (sum + crc32(entryWriter.view())) | 0
  }
  return sum
}

/** Minimum number of finished attempts that are remembered, in case their acknowledgement was lost. */
const REMEMBERED_MIN = 5_000

/**
 * The running and the recently finished attempts of one consumer, by which it recognises a repeated delivery. Every message
 * is recorded, but few are looked up, so the keys are computed only at the next lookup.
 */
export class RecentAttempts {
  /** Running attempts that `#running` does not have yet. */
  readonly #unindexed = new LinkedList<AttemptIdentity>()
  /** By key, the latest running attempt. */
  readonly #running = new Map<string, AttemptIdentity>()
  readonly #indexed = new Map<AttemptIdentity, { readonly key: string; readonly waiters: (() => void)[] }>()
  #finished = new Generation()
  #finishedBefore = this.#finished

  /** Returns the argument for `ended`. */
  began(attempt: AttemptIdentity): ListNode<AttemptIdentity> {
    return this.#unindexed.add(attempt)
  }

  ended(node: ListNode<AttemptIdentity>): void {
    if (this.#unindexed.remove(node)) return
    const attempt = node.value
    const { key, waiters } = this.#indexed.get(attempt)!
    this.#indexed.delete(attempt)
    if (this.#running.get(key) === attempt) this.#running.delete(key)
    for (const wake of waiters) wake()
  }

  /** Resolves when the running attempt with the same identity has ended; undefined if there is none. */
  whenEnded(attempt: AttemptIdentity): Promise<void> | undefined {
    for (let one = this.#unindexed.shift(); one; one = this.#unindexed.shift()) {
      const key = keyOf(one)
      this.#running.set(key, one)
      this.#indexed.set(one, { key, waiters: [] })
    }
    const running = this.#running.get(keyOf(attempt))
    return running && new Promise((resolve) => this.#indexed.get(running)!.waiters.push(resolve))
  }

  /** Records that the attempt was handled successfully. */
  finished(attempt: AttemptIdentity): void {
    this.#finished.add(attempt)
    if (this.#finished.size < REMEMBERED_MIN) return
    this.#finishedBefore = this.#finished
    this.#finished = new Generation()
  }

  isFinished(attempt: AttemptIdentity): boolean {
    const key = keyOf(attempt)
    return this.#finished.has(key) || this.#finishedBefore.has(key)
  }
}

/** A set of attempts that is forgotten as a whole. */
class Generation {
  readonly #unindexed: AttemptIdentity[] = []
  readonly #keys = new Set<string>()

  get size(): number {
    return this.#unindexed.length + this.#keys.size
  }

  add(attempt: AttemptIdentity): void {
    this.#unindexed.push(attempt)
  }

  has(key: string): boolean {
    for (const attempt of this.#unindexed.splice(0)) this.#keys.add(keyOf(attempt))
    return this.#keys.has(key)
  }
}

function keyOf(attempt: AttemptIdentity): string {
  return JSON.stringify(Object.values(attempt))
}
