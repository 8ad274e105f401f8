import { EMPTY_TABLE, type FieldTable } from '../../../../protocols/amqp/index.ts'
import { delayOf } from '../queue/delay-store.ts'
import { Queue } from '../queue/queue.ts'
import type { Binding } from './binding.ts'
import type { Exchange } from './exchange.ts'
import type { VirtualHost } from './virtual-host.ts'

/**
 * Returns the distinct queues that the record `message` is routed to. `readHeaders` is called only if an exchange needs it.
 * `more` holds the CC and BCC keys.
 */
export function route(
  host: VirtualHost,
  exchange: Exchange,
  key: string,
  message: Uint8Array,
  readHeaders: () => FieldTable,
  more: readonly string[] = [],
): readonly Queue[] {
  const cached = more.length === 0 ? exchange.cachedRoute(key, host.version) : undefined
  if (cached) return cached
  const traversal = new Traversal(
    host,
    more.length === 0 ? [key] : [...new Set([key, ...more])],
    message,
    readHeaders,
  )
  traversal.follow(exchange)
  const queues = [...traversal.queues]
  if (!traversal.readHeaders && more.length === 0) exchange.cacheRoute(key, host.version, queues)
  return queues
}

/** A traversal of the exchange graph for one message. */
class Traversal {
  readonly queues = new Set<Queue>()
  /** True if the route depends on the headers and so cannot be cached. */
  readHeaders = false
  readonly #host: VirtualHost
  readonly #keys: readonly string[]
  readonly #message: Uint8Array
  readonly #headers: () => FieldTable
  readonly #seen = new Set<Exchange>()
  /** An explicit stack, because a chain of exchanges can be deeper than the call stack. */
  readonly #ahead: Exchange[] = []

  constructor(host: VirtualHost, keys: readonly string[], message: Uint8Array, headers: () => FieldTable) {
    this.#message = message
    this.#host = host
    this.#keys = keys
    this.#headers = headers
  }

  follow(first: Exchange): void {
    for (let next: Exchange | undefined = first; next; next = this.#ahead.pop())
      if (!this.#seen.has(next)) this.#pass(next)
  }

  #pass(exchange: Exchange): void {
    this.#seen.add(exchange)
    if (exchange.name === '') {
      for (const key of this.#keys) {
        const queue = this.#host.queues.get(key)
        if (queue) this.queues.add(queue)
      }
      return
    }
    if (exchange.delayStore) {
      this.readHeaders = true
      if (delayOf(this.#headers()) > 0) {
        this.queues.add(exchange.delayStore)
        return
      }
    }
    let isMatched = false
    const found = ({ destination }: Binding): void => {
      isMatched = true
      if (destination instanceof Queue) this.queues.add(destination)
      else this.#ahead.push(destination)
    }
    exchange.matcher.match(this.#keys, this.#headersFor(exchange), found, this.#message)
    const alternate = exchange.alternate
    if (isMatched || alternate === undefined) return
    const next = this.#host.exchanges.get(alternate)
    if (next) this.#ahead.push(next)
  }

  #headersFor({ kind }: Exchange): FieldTable {
    if (!kind.readsHeaders) return EMPTY_TABLE
    this.readHeaders = true
    return this.#headers()
  }
}
