import type { OperationKind, Zxid } from '../../../../protocols/zookeeper/index.ts'

/** A request whose reply must wait, because replies are sent in request order. */
export interface PendingRequest {
  readonly xid: number
  readonly code: number
  readonly kind: OperationKind | 'unknown'
  /** For a write or close that may still be applied, its number in the session's generation. Otherwise 0. */
  number: number
  /** The request's body, if it is needed to answer it later. */
  readonly request: Uint8Array
  readonly receivedMs: number
  /** Size that counts against the limits. */
  readonly bytes: number
  /** The result of a write or a sync that completed before the earlier requests were answered. */
  reply: PendingReply | undefined
}

export interface PendingReply {
  /** Undefined for a sync, which reports the zxid at the time of its reply. */
  readonly zxid: Zxid | undefined
  readonly error: number
  readonly body: Uint8Array
}

/** A FIFO queue in a growable ring buffer. */
export class PendingRequests {
  #ring: (PendingRequest | undefined)[] = new Array(16)
  #head = 0
  #count = 0
  #bytes = 0

  get count(): number {
    return this.#count
  }

  get bytes(): number {
    return this.#bytes
  }

  get first(): PendingRequest | undefined {
    return this.#ring[this.#head]
  }

  push(request: PendingRequest): void {
    if (this.#count === this.#ring.length) this.#grow()
    this.#ring[(this.#head + this.#count) & (this.#ring.length - 1)] = request
    this.#count++
    this.#bytes += request.bytes
  }

  shift(): PendingRequest | undefined {
    const request = this.#ring[this.#head]
    if (request === undefined) return undefined
    this.#ring[this.#head] = undefined
    this.#head = (this.#head + 1) & (this.#ring.length - 1)
    this.#count--
    this.#bytes -= request.bytes
    return request
  }

  /** The write or close with this number. */
  find(number: number): PendingRequest | undefined {
    for (let i = 0; i < this.#count; i++) {
      const request = this.#ring[(this.#head + i) & (this.#ring.length - 1)]!
      if (request.number === number) return request
    }
    return undefined
  }

  /** Answers the writes and closes from number `from` on; they will never be applied. */
  refuse(from: number, reply: PendingReply): void {
    for (let i = 0; i < this.#count; i++) {
      const request = this.#ring[(this.#head + i) & (this.#ring.length - 1)]!
      if (request.number < from) continue
      request.number = 0
      request.reply = reply
    }
  }

  clear(): void {
    this.#ring = new Array(16)
    this.#head = 0
    this.#count = 0
    this.#bytes = 0
  }

  #grow(): void {
    const larger: (PendingRequest | undefined)[] = new Array(this.#ring.length * 2)
    for (let i = 0; i < this.#count; i++) larger[i] = this.#ring[(this.#head + i) & (this.#ring.length - 1)]
    this.#ring = larger
    this.#head = 0
  }
}
