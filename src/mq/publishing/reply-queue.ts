import type { ClientCore, CoreConsumer } from '../client-core.ts'
import type { Delivery } from '../consuming/delivery.ts'
import { durableQueue } from '../topology/topology.ts'

/** The start of the name of a reply queue. */
export const REPLIES_PREFIX = 'fenbu.replies.'
/** `x-expires` of a reply queue: the broker deletes it this long after its client has gone, in ms. */
const REPLIES_EXPIRE_MS = 600_000
/** Prefetch and concurrency of the reply consumer. */
const REPLIES_PREFETCH = 1_000

/**
 * A queue for replies, with its consumer. It is durable, so that a reply which arrives during a reconnect is not lost.
 *
 * RabbitMQ keeps the queue on one node, and the loss of the consumer's channel may mean that this node is down. From then on
 * the queue serves only its pending requests, and new requests get a new queue.
 */
export class ReplyQueue {
  readonly name: string
  /** Resolves when the queue exists. Undefined from then on. */
  ready: Promise<void> | undefined
  takesRequests = true
  readonly #core: ClientCore
  readonly #consumer: Promise<CoreConsumer>
  readonly #removal = new AbortController()
  /** The pending requests, and one more while this is the client's newest reply queue. */
  #references = 1

  /** `timeoutMs` limits the wait for `ready`. */
  constructor(core: ClientCore, id: string, timeoutMs: number, received: (delivery: Delivery) => void) {
    this.name = `${REPLIES_PREFIX}${id}`
    this.#core = core
    const onInterrupted = (): void => {
      this.takesRequests = false
    }
    this.#consumer = core.consume(
      {
        queue: this.name,
        declaration: { steps: [durableQueue(this.name, new Map([['x-expires', REPLIES_EXPIRE_MS]]))] },
        handle: async (delivery) => received(delivery),
        isReplyConsumer: true,
        onInterrupted,
      },
      { concurrency: REPLIES_PREFETCH, retryDelaysMs: [], timeoutMs, signal: this.#removal.signal },
    )

    this.#consumer.catch(onInterrupted)
    this.ready = this.#consumer.then(() => {
      this.ready = undefined
    })
  }

  retain(): void {
    this.#references++
  }

  release(): void {
    // A queue that cannot be deleted expires.
    if (--this.#references === 0) this.#remove().catch(() => undefined)
  }

  async #remove(): Promise<void> {
    this.#removal.abort()
    await (await this.#consumer).close()
    const link = await this.#core.consuming.whenOpen({ timeoutMs: REPLIES_EXPIRE_MS })
    await link.topology.deleteQueue(this.name)
  }
}
