import { describeError } from '../../platform/base/index.ts'
import {
  type Engine,
  type EngineCallOptions,
  type EngineHealth,
  engineError,
  notRunning,
  schemeOf,
} from '../../platform/engines/index.ts'
import { reasonOf } from '../../platform/host/index.ts'
import { connect, type MqClient, type MqClientOptions } from '../index.ts'

/** Default timeout of a request, in ms. */
const ENGINE_TIMEOUT_MS_DEFAULT = 5_000

/** An AMQP 0-9-1 broker: RabbitMQ or fenbu. Each engine has its own connections. */
export interface BrokerEngine extends Engine {
  /** Closing it closes the engine. */
  readonly client: MqClient
}

/** Creates the engine of a URL, without contacting it. Throws `ENGINE_…`, `OPTION_…` and `HOST_…`. */
export function openMqEngine(url: string, options: MqClientOptions = {}): BrokerEngine {
  if (schemeOf(url, 'mq') === 'embedded') throw notRunning(url)
  return new AmqpBroker(connect(url, options))
}

class AmqpBroker implements BrokerEngine {
  readonly name = 'amqp'
  readonly client: MqClient

  constructor(client: MqClient) {
    this.client = client
  }

  get url(): string {
    return this.client.status.url
  }

  async ready({ timeoutMs = ENGINE_TIMEOUT_MS_DEFAULT, signal }: EngineCallOptions = {}): Promise<void> {
    try {
      await this.client.ready({ timeoutMs, ...(signal && { signal }) })
    } catch (cause) {
      signal?.throwIfAborted()
      throw engineError(
        'ENGINE_UNREACHABLE',
        `${this.url} is unreachable or refused the connection: ${reasonOf(cause)}`,
        {
          cause,
        },
      )
    }
  }

  async version(options?: EngineCallOptions): Promise<string> {
    await this.ready(options)
    return this.client.status.broker ?? ''
  }

  async health(options: EngineCallOptions = {}): Promise<EngineHealth> {
    const { state, problem } = this.client.status
    if (state === 'blocked') return { state: 'degraded', roundTripMs: undefined, problem }
    const { timeoutMs = ENGINE_TIMEOUT_MS_DEFAULT, signal } = options
    try {
      const channel = await this.client.channel({}, { timeoutMs, ...(signal && { signal }) })
      const startMs = performance.now()
      await channel.close()
      return { state: 'up', roundTripMs: performance.now() - startMs, problem: undefined }
    } catch (error) {
      return { state: 'down', roundTripMs: undefined, problem: describeError(error) }
    }
  }

  close(): Promise<void> {
    return this.client.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
