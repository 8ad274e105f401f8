import { getHeapStatistics } from 'node:v8'
import type { Broker } from '../broker/core/index.ts'
import { brokerBytes, parsedBytes, textBytes } from './heap-estimates.ts'
import { invalid } from './json.ts'
import type { ManagedBroker } from './managed-broker.ts'

/** The share of the heap that an import may fill. Beyond it, V8 soon gives up collecting garbage. */
const STORED_SHARE = 0.85
/** The share for a request that stores nothing. It is higher, so that an accepted import can be repeated. */
const TEMPORARY_SHARE = 0.92
/** An operator must be able to manage a full server, so a request that needs less is never refused. */
const SMALL_REQUEST_BYTES = 2 ** 18

/** Adds up the heap that one request will need, and refuses it before the process would run out of memory. */
export class HeapBudget {
  readonly #broker: Broker
  readonly #heapBytes: number
  readonly #usedBytes = getHeapStatistics().used_heap_size
  #brokerBytes: number | undefined
  #neededBytes = 0

  constructor({ broker, heapBytes }: ManagedBroker) {
    this.#heapBytes = heapBytes
    this.#broker = broker
  }

  /** Counts a body, and this many results of parsing it. Throws the error for status 400. */
  addBody(json: string, parsedCopies: number): void {
    const [text, parsed] = [textBytes(json), parsedBytes(json)]
    // `parseExactJson` parses a second text if there is a 64-bit integer, and drops it before it returns.
    const secondParse = /[:,[]\s*-?\d{16}/.test(json) ? text + parsed : 0
    this.addTemporary(text + parsedCopies * parsed + secondParse)
    this.#neededBytes -= secondParse
  }

  /** Counts memory that is free again after the request. Throws the error for status 400. */
  addTemporary(bytes: number): void {
    this.#add(bytes, TEMPORARY_SHARE)
  }

  /** Counts memory that stays in use. Throws the error for status 400. */
  addStored(bytes: number): void {
    this.#add(bytes, STORED_SHARE)
  }

  #add(bytes: number, share: number): void {
    this.#neededBytes += bytes
    const remaining = this.#heapBytes * share - this.#neededBytes
    if (this.#neededBytes < SMALL_REQUEST_BYTES || this.#usedBytes <= remaining) return

    // The used heap includes garbage, so it cannot justify a refusal. The estimate takes a pass over all objects.
    this.#brokerBytes ??= brokerBytes(this.#broker)
    if (this.#brokerBytes <= remaining) return
    throw invalid(
      `this input and the broker's present objects would not fit into the server's heap of ${Math.floor(this.#heapBytes / 2 ** 20)} MiB; raise it with NODE_OPTIONS=--max-old-space-size=MiB`,
    )
  }
}
