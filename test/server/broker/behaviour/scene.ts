import { onTestFinished } from 'vitest'
import type { FieldValue } from '../../../../src/protocols/amqp/index.ts'
import { type Channel, Client, table } from '../client.ts'
import type { TestBroker } from '../embedded-broker.ts'

export const PERSISTENT = { deliveryMode: 2 } as const

/** The broker of a suite, with helpers that its tests share. */
export class Scene {
  broker!: TestBroker
  /** The broker is RabbitMQ 3.10, which differs from the reference, RabbitMQ 4.2, in a few cases. */
  readonly isRabbitMq3: boolean
  #names = 0

  constructor(isRabbitMq3 = false) {
    this.isRabbitMq3 = isRabbitMq3
  }

  /** A connection that ends with the test. */
  readonly connect = async (): Promise<Client> => {
    const client = await Client.open(this.broker.port)
    onTestFinished(() => client.close())
    return client
  }

  /** A channel of a connection of its own. */
  readonly open = async (): Promise<Channel> => (await this.connect()).channel()

  /** Returns a name that is unique to this test. */
  readonly fresh = (): string => `q${++this.#names}-${Math.random().toString(36).slice(2)}`

  readonly queueOf = async (
    channel: Channel,
    args: Readonly<Record<string, FieldValue>> = {},
    fields: Parameters<typeof channel.call<'queue.declare'>>[1] = {},
  ): Promise<string> => {
    const queue = this.fresh()
    await channel.call('queue.declare', { queue, autoDelete: false, ...fields, arguments: table(args) })
    return queue
  }
}

export function consume(channel: Channel, queue: string, fields: object = {}): Promise<unknown> {
  return channel.call('basic.consume', { queue, ...fields })
}

export async function bodies(channel: Channel, count: number): Promise<string[]> {
  const found: string[] = []
  for (let i = 0; i < count; i++) found.push((await channel.message()).body)
  return found
}
