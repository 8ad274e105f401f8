import { Subscriptions } from '../subscriptions.ts'
import type { RedisClient } from './client.ts'
import { type CreateClient, RedisConnection } from './connection.ts'

type Command = (client: RedisClient) => Promise<unknown>

/** Sends a command on a connection, within a time limit. */
type Send = (connection: RedisConnection, command: Command) => Promise<unknown>

/** A connection to one server that carries only subscriptions. They are re-created when it is replaced. */
export class RedisSubscriber {
  readonly #connection: RedisConnection
  readonly #subscriptions: Subscriptions
  /** Resolves when the first command of a client has ended. */
  readonly #firstCommands = new WeakMap<RedisClient, Promise<unknown>>()

  constructor(create: CreateClient, send: Send) {
    const createListening: CreateClient = (connection) => {
      const client = create(connection)
      client.on('close', () => this.#subscriptions.lost())
      client.on('message', (channel) => this.#subscriptions.notify(channel))
      return client
    }
    const connection = new RedisConnection(createListening, () => this.#subscriptions.lost())

    this.#connection = connection
    const sendInOrder = (command: Command): Promise<unknown> =>
      send(connection, (client) => this.#afterFirstCommand(client, command))
    this.#subscriptions = new Subscriptions({
      subscribe: (channel) => sendInOrder((client) => client.subscribe(channel)),
      unsubscribe: async (channel) =>
        connection.isOpen && sendInOrder((client) => client.unsubscribe(channel)),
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

  /**
   * While it connects, ioredis 5 writes a SUBSCRIBE at once, because Redis allows it during loading. Its own INFO then fails in
   * subscriber mode, and it drops the connection. The first command waits in its queue instead, so the others wait for that one.
   */
  #afterFirstCommand(client: RedisClient, command: Command): Promise<unknown> {
    const first = this.#firstCommands.get(client)
    if (first) return first.then(() => command(client))

    const sent = command(client)
    this.#firstCommands.set(client, Promise.allSettled([sent]))
    return sent
  }
}
