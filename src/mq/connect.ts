import { runDetached } from '../platform/async-context/index.ts'
import {
  checkKnownOptions,
  checkWaitOptions,
  optionError,
  runWithTimeout,
  urlOption,
} from '../platform/base/index.ts'
import { UserHook } from '../platform/telemetry/index.ts'
import type { MqClient, MqClientStatus, WaitOptions } from './client.ts'
import { ClientCore } from './client-core.ts'
import type { Channel, ChannelHandlers } from './connection/channel.ts'
import { type MqUrl, parseMqUrl } from './connection/url.ts'
import { mqClientError } from './errors.ts'
import { type MqClientOptions, resolveMqClientOptions } from './options.ts'
import { Requests } from './publishing/requests.ts'
import { type Queue, QueueHandle, type QueueOptions } from './queue.ts'
import { type Topic, TopicHandle, type TopicOptions } from './topic.ts'
import { type Definitions, type DefinitionsOptions, definitionsOf } from './topology/definitions.ts'
import { type MqClientWorld, nodeMqClientWorld } from './world.ts'

const CHANNEL_HANDLER = new UserHook('a handler of a channel')

/**
 * Creates a client of the broker at `amqp://user:password@h1:5672,h2/virtual-host?heartbeat=30`, `amqps://…` or
 * `fenbu://host:port`. It connects on first use; only TLS files that the URL names are read at once. Throws `OPTION_…`
 * and `HOST_…`.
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

/** `connect` with an injected clock, timers and network, for simulations. */
export function connectIn(world: MqClientWorld, url: string, options: MqClientOptions = {}): MqClient {
  const parsed = parseMqUrl(url)
  const resolved = resolveMqClientOptions(options, parsed.parameters)
  if (resolved.tls && /^amqp:/i.test(url))
    throw optionError(
      'OPTION_INVALID',
      'mq: TLS options or parameters were given, but amqp: is unencrypted; use amqps:',
    )

  const newClient = (): Client => new Client(parsed, new ClientCore(parsed, resolved, world, newClient))
  return newClient()
}

const CHANNEL_HANDLERS = ['message', 'returned', 'confirmed', 'cancelled', 'closed']

/** The handlers are not told of the end of a channel that their caller has never got. */
function detached(handlers: ChannelHandlers, isAbandoned: () => boolean): ChannelHandlers {
  const call = (name: keyof ChannelHandlers, action: () => void): void => {
    if (handlers[name]) runDetached(() => CHANNEL_HANDLER.call(action, () => `in ${name}`))
  }
  return {
    message: (message) => call('message', () => handlers.message?.(message)),
    returned: (message) => call('returned', () => handlers.returned?.(message)),
    confirmed: (...confirm) => call('confirmed', () => handlers.confirmed?.(...confirm)),
    cancelled: (consumerTag) => call('cancelled', () => handlers.cancelled?.(consumerTag)),
    closed: (reason) => {
      if (!isAbandoned()) call('closed', () => handlers.closed?.(reason))
    },
  }
}

/** The public facade of a `ClientCore`. */
class Client implements MqClient {
  readonly #url: MqUrl
  readonly #core: ClientCore
  readonly #requests: Requests

  constructor(url: MqUrl, core: ClientCore) {
    this.#url = url
    this.#core = core
    this.#requests = new Requests(core)
  }

  get status(): MqClientStatus {
    const { publishing, consuming, raw, publisher, consumers } = this.#core
    const stalled = publishing.link?.topology.problem()
    return {
      url: this.#url.shown,
      broker: publishing.product ?? consuming.product ?? raw.product,
      replicas: (publishing.link ?? consuming.link)?.replicas,
      state: publishing.state,
      problem: publishing.state === 'idle' ? (consuming.refusal ?? raw.refusal) : publishing.problem,
      sending: {
        messages: publisher.waitingMessages,
        bytes: publisher.waitingBytes,
        ...publisher.counters,
        ...(stalled && { problem: stalled }),
      },
      consumers: [...consumers].map(({ queue, running, isPaused, counters, problem }) => ({
        queue,
        running,
        ...(isPaused && { paused: true as const }),
        ...counters,
        problem,
      })),
    }
  }

  queue<Body, Reply = unknown>(name: string, options: QueueOptions<Body> = {}): Queue<Body, Reply> {
    return new QueueHandle<Body, Reply>(this.#core, this.#requests, name, options)
  }

  topic<Event>(name: string, options: TopicOptions<Event> = {}): Topic<Event> {
    return new TopicHandle(this.#core, name, options)
  }

  definitions(options: DefinitionsOptions): Definitions {
    return definitionsOf(
      this.#core.applicationConsumers.map(({ setup }) => setup),
      options,
    )
  }

  async channel(handlers: ChannelHandlers = {}, options: WaitOptions = {}): Promise<Channel> {
    checkKnownOptions('channel', handlers, CHANNEL_HANDLERS)
    const { raw, world } = this.#core
    const startMs = world.clock.monotonicMs()
    const link = await raw.whenOpen(this.#limits(options))

    // The default timeout covers only the connection, so that a caller can wait for a broker that blocks it.
    const { signal, timeoutMs = Number.POSITIVE_INFINITY } = options
    const leftMs = Math.max(1, startMs + timeoutMs - world.clock.monotonicMs())
    const timedOut = (): Error =>
      mqClientError('MQ_UNREACHABLE', `${this.#url.shown} did not open a channel within ${timeoutMs} ms`)
    let isAbandoned = false
    const opening = link.channel(detached(handlers, () => isAbandoned))
    try {
      return await runWithTimeout(world.timers, { timeoutMs: leftMs, signal, timedOut }, () => opening)
    } catch (error) {
      isAbandoned = true
      void Promise.allSettled([opening.then((late) => late.close())])
      throw error
    }
  }

  async ready(options: WaitOptions = {}): Promise<void> {
    await this.#core.publishing.whenOpen(this.#limits(options))
  }

  setDrainTimeout(timeoutMs: number): void {
    this.#core.drainTimeoutMs = timeoutMs
  }

  finishHandlers(): Promise<void> {
    return this.#core.finishHandlers()
  }

  stopConsuming(): Promise<void> {
    return this.#core.stopConsuming()
  }

  async close(): Promise<void> {
    await this.#core.close()
    this.#requests.end()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #limits(options: WaitOptions): { readonly timeoutMs: number; readonly signal?: AbortSignal } {
    checkWaitOptions('mq', options)
    return { ...options, timeoutMs: this.#core.timeoutMs('mq', options) }
  }
}
