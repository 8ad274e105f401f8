import { Subscriptions } from '../subscriptions.ts'
import type { RedisClient } from './client.ts'
import { type CreateClient, RedisConnection } from './connection.ts'

/** Sends a command on a connection, within a time limit. */
type Send = (
  connection: RedisConnection,
  command: (client: RedisClient) => Promise<unknown>,
) => Promise<unknown>

/** A connection to one server that carries only subscriptions. They are re-created when it is replaced. */
export class RedisSubscriber {
  readonly #connection: RedisConnection
  readonly #subscriptions: Subscriptions

  constructor(create: CreateClient, send: Send) {
    const createListening: CreateClient = (connection) => {
      const client = create(connection)
      client.on('close', () => this.#subscriptions.lost())
      client.on('message', (channel) => this.#subscriptions.notify(channel))
      return client
    }
    const connection = new RedisConnection(createListening, () => this.#subscriptions.lost())

    this.#connection = connection
    this.#subscriptions = new Subscriptions({
      subscribe: (channel) => send(connection, (client) => client.subscribe(channel)),
      unsubscribe: async (channel) =>
        connection.isOpen && send(connection, (client) => client.unsubscribe(channel)),
    })
  }

  add(channel: string, listener: () => void): Promise<() => void> {
    return this.#subscriptions.add(channel, listener)
  }

  reconnect(): void {
    this.#connection.discard()
  }

  close(): void {
    this.#subscriptions.close()
    this.#connection.close()
  }
}
