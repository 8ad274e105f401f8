import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'

export const INTERNAL = { error: { status: 'error', message: 'Internal server error' } }

/** The packages that the tests get from the project of one Nest version. */
export async function loadPackages(load) {
  return {
    common: await load('@nestjs/common'),
    core: await load('@nestjs/core'),
    microservices: await load('@nestjs/microservices'),
    rxjs: await load('rxjs'),
    amqplib: await load('amqplib'),
  }
}

/** Resolves with the first truthy result of `read`. */
export async function until(read) {
  for (const endMs = Date.now() + 60_000; Date.now() < endMs; ) {
    const value = await read()
    if (value) return value
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
  throw new Error(`never true: ${read}`)
}

/** The servers and clients of one test, on a queue of their own. */
export class Scene {
  queue = `nest-${randomUUID()}`
  #given
  #opened = []

  constructor(given, url) {
    this.#given = given
    this.url = url
  }

  /** Each method is a list of decorators, followed by a function of the payload and the context. */
  controller(methods, options = {}) {
    const { common, microservices } = this.#given
    class Handlers {}
    const { prototype } = Handlers
    for (const [at, parts] of methods.entries()) {
      const name = `method${at}`
      prototype[name] = (data, context) => parts.at(-1)(data, context)
      microservices.Payload()(prototype, name, 0)
      microservices.Ctx()(prototype, name, 1)
      for (const decorate of parts.slice(0, -1))
        decorate(prototype, name, Object.getOwnPropertyDescriptor(prototype, name))
    }
    common.Controller(options)(Handlers)
    return Handlers
  }

  module(methods, ...controllers) {
    class Root {}
    this.#given.common.Module({ controllers: [this.controller(methods), ...controllers] })(Root)
    return Root
  }

  fenbu(options) {
    const { url, queue } = this
    return {
      strategy: new this.#given.FenbuTransport({
        url,
        queue,
        retryDelaysMs: [1, 1],
        onDead() {},
        ...options,
      }),
    }
  }

  rmq(options) {
    return {
      transport: this.#given.microservices.Transport.RMQ,
      options: { urls: [this.url], queue: this.queue, ...options },
    }
  }

  async serve(transport, methods, ...controllers) {
    const root = this.module(methods, ...controllers)
    const server = this.keep(
      await this.#given.core.NestFactory.createMicroservice(root, { ...transport, logger: false }),
    )
    await server.listen()
    if (!transport.strategy) closeInOrder(server.serverInstance ?? server.server)
    return server
  }

  /** Nest's own client. `send` resolves with all values, followed by the error if there is one. */
  async client(options) {
    const { microservices, rxjs } = this.#given
    const proxy = this.keep(
      microservices.ClientProxyFactory.create(this.rmq({ persistent: true, ...options })),
    )
    await proxy.connect()
    const all = (values) =>
      rxjs.lastValueFrom(
        values.pipe(
          rxjs.catchError((error) => [{ error }]),
          rxjs.toArray(),
        ),
      )
    return {
      send: (pattern, data = {}) => all(proxy.send(pattern, data)),
      first: (pattern, data = {}) => rxjs.firstValueFrom(proxy.send(pattern, data)),
      emit: (pattern, data = {}) => rxjs.lastValueFrom(proxy.emit(pattern, data)),
    }
  }

  async channel() {
    const connection = this.keep(await this.#given.amqplib.connect(this.url))
    return await connection.createChannel()
  }

  /** Waits for `count` messages in `<queue>.<suffix>`. */
  async take(count, suffix = 'dead') {
    const channel = await this.channel()
    const { queue } = await channel.assertQueue(`${this.queue}.${suffix}`)
    const messages = []
    while (messages.length < count) messages.push(await until(() => channel.get(queue, { noAck: true })))
    return messages
  }

  keep(closable) {
    this.#opened.unshift(closable)
    return closable
  }

  async close() {
    for (const each of this.#opened.splice(0)) await each.close()
  }
}

/** Returns the result of `run`, which must be the same on both transports. */
export async function onBoth(scene, run) {
  const expected = await run((options, rmqOptions = options) => scene.rmq(rmqOptions))
  await scene.close()
  assert.deepEqual(await run((options) => scene.fenbu(options)), expected)
  return expected
}

/** Calls `ack`, `nack` or `reject` for the message of a handler. */
export function settle(context, method, ...args) {
  context.getChannelRef()[method](context.getMessage(), ...args)
}

/** The counters of a result of `Scene.fenbu`. */
export function countersOf({ strategy }) {
  return strategy.unwrap().status.consumers[0]
}

/**
 * Nest's `ServerRMQ` causes an unhandled rejection if it closes before a reply is confirmed. In Nest 10 it also does not wait
 * for its channel to close, and could take a message from the next server.
 */
function closeInOrder(server) {
  const { channel, close } = server
  server.close = async () => {
    await until(() => channel._unconfirmedMessages.length === 0)
    await channel.close()
    await close.call(server)
  }
}
