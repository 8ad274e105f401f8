import { checkKnownOptions, checkWaitOptions, optionError, urlOption } from '../../base/index.ts'
import type { Channel, ChannelHandlers } from './channel.ts'
import type { MqClient, MqClientStatus, WaitOptions } from './client.ts'
import { type MqClientOptions, resolveMqClientOptions } from './options.ts'
import { Post } from './post.ts'
import { type Queue, QueueHandle, type QueueOptions } from './queue.ts'
import { Requests } from './requests.ts'
import { type Topic, TopicHandle, type TopicOptions } from './topic.ts'
import { type MqUrl, parseMqUrl } from './url.ts'
import { type MqClientWorld, nodeMqClientWorld } from './world.ts'

/**
 * A client of the broker that the URL names: `amqp://user:password@h1:5672,h2/virtual-host`, `amqps://…`,
 * `fenbu://host:port`. Makes the handle without I/O. Throws `OPTION_…` and `HOST_…`.
 *
 * ```ts
 * const mq = connect('amqp://localhost', { name: 'shop' })
 * const deliveries = mq.queue<{ orderId: string }>('deliveries')
 * await deliveries.consume(async ({ orderId }) => console.log(orderId))
 * await deliveries.send({ orderId: 'order-1' })
 * await mq.close()
 * ```
 */
export function connect(url: string | URL, options: MqClientOptions = {}): MqClient {
  return connectIn(nodeMqClientWorld, urlOption('mq', url), options)
}

/** The same in another world: simulations. */
export function connectIn(world: MqClientWorld, url: string, options: MqClientOptions = {}): MqClient {
  const parsed = parseMqUrl(url)
  const resolved = resolveMqClientOptions(options, parsed.parameters)
  if (resolved.tls && /^amqp:/i.test(url))
    throw optionError(
      'OPTION_INVALID',
      'mq: TLS options or parameters were given, but amqp: is unencrypted; use amqps:',
    )
  return new Client(parsed, new Post(parsed, resolved, world))
}

const CHANNEL_HANDLERS = ['message', 'returned', 'confirmed', 'cancelled', 'closed']

class Client implements MqClient {
  readonly #url: MqUrl
  readonly #post: Post
  readonly #requests: Requests

  constructor(url: MqUrl, post: Post) {
    this.#url = url
    this.#post = post
    this.#requests = new Requests(post)
  }

  get status(): MqClientStatus {
    const { publishing, consuming, outbox, consumptions } = this.#post
    return {
      url: this.#url.shown,
      broker: publishing.product ?? consuming.product,
      state: publishing.state,
      problem: publishing.problem,
      sending: { messages: outbox.waitingMessages, bytes: outbox.waitingBytes, ...outbox.counters },
      consumers: [...consumptions].map(({ queue, running, counters, problem }) => ({
        queue,
        running,
        ...counters,
        problem,
      })),
    }
  }

  queue<Body, Reply = unknown>(name: string, options: QueueOptions<Body> = {}): Queue<Body, Reply> {
    return new QueueHandle<Body, Reply>(this.#post, this.#requests, name, options)
  }

  topic<Event>(name: string, options: TopicOptions<Event> = {}): Topic<Event> {
    return new TopicHandle(this.#post, name, options)
  }

  async channel(handlers: ChannelHandlers = {}, options: WaitOptions = {}): Promise<Channel> {
    checkKnownOptions('channel', handlers, CHANNEL_HANDLERS)
    const link = await this.#post.raw.whenOpen(this.#limits(options))
    return await link.channel(handlers)
  }

  async ready(options: WaitOptions = {}): Promise<void> {
    await this.#post.publishing.whenOpen(this.#limits(options))
  }

  stopConsuming(): Promise<void> {
    return this.#post.stopConsuming()
  }

  async close(): Promise<void> {
    await this.#post.close()
    this.#requests.end()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #limits(options: WaitOptions): { readonly timeoutMs: number; readonly signal?: AbortSignal } {
    checkWaitOptions('mq', options)
    return { ...options, timeoutMs: this.#post.timeoutMs('mq', options) }
  }
}
