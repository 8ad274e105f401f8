import fc from 'fast-check'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { FieldTable, FieldValue, MessageProperties } from '../../../src/protocols/amqp/index.ts'
import { effort } from '../../effort.ts'
import { defaultBuild } from '../../interop/conda.ts'
import { realRabbitMqInstalled, startRealRabbitMq } from '../../interop/real-rabbitmq.ts'
import { type Channel, Client, type Message, table } from './client.ts'
import { startEmbeddedBroker, type TestBroker } from './embedded-broker.ts'

/** RabbitMQ 3.10 has no `x-last-death-*` headers, and closes the connection for an unknown exchange type. */
const IS_RABBITMQ_3 = defaultBuild === 'debian'
const EXCHANGE_TYPES = ['topic', 'headers', ...(IS_RABBITMQ_3 ? [] : ['odd'])]
const QUEUES = ['a', 'b', 'c']
const queue = fc.constantFrom(...QUEUES)
const exchange = fc.constantFrom('amq.direct', 'amq.topic', 'amq.fanout', 'amq.headers', 'e')
const key = fc.constantFrom('a', 'b', 'a.b', '*.b', '#', '')
const flag = fc.boolean()
const index = fc.nat(5)

const queueArgs: fc.Arbitrary<Readonly<Record<string, FieldValue>>> = fc.record(
  {
    'x-max-length': fc.nat(3),
    'x-max-length-bytes': fc.nat(12),
    'x-overflow': fc.constantFrom('drop-head', 'reject-publish', 'reject-publish-dlx'),
    'x-dead-letter-exchange': fc.constantFrom('', 'amq.topic', 'amq.fanout', 'nowhere'),
    'x-dead-letter-routing-key': fc.constantFrom('a', 'b'),
    'x-max-priority': fc.constantFrom(2, 5),
    'x-message-ttl': fc.constantFrom(60_000, -1, 'soon'),
    'x-single-active-consumer': flag,
  },
  { requiredKeys: [] },
)
const messageProperties: fc.Arbitrary<MessageProperties> = fc.record(
  {
    deliveryMode: fc.constantFrom(1, 2),
    priority: fc.nat(6),
    expiration: fc.constantFrom('60000', 'soon'),
    headers: fc.constantFrom(table({}), table({ CC: ['b'], BCC: ['c'] }), table({ color: 'red', size: 3 })),
    userId: fc.constantFrom('guest', 'guest', 'guest', 'other'),
  },
  { requiredKeys: [] },
)

/** One client operation, which returns its result as text. */
interface Step {
  readonly [fc.toStringMethod]: () => string
  readonly run: (client: Session) => Promise<string>
}

const step = <Fields extends object>(
  weight: number,
  name: string,
  fields: fc.Arbitrary<Fields>,
  run: (session: Session, fields: Fields) => Promise<unknown>,
): fc.WeightedArbitrary<Step> => ({
  weight,
  arbitrary: fields.map((drawn) => ({
    [fc.toStringMethod]: () => `${name} ${fc.stringify(drawn)}`,
    run: async (session) => `${name} ${fc.stringify(drawn)}: ${fc.stringify(await run(session, drawn))}`,
  })),
})

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  step(
    6,
    'declare',
    fc.record({ queue, durable: flag, autoDelete: fc.constant(false), args: queueArgs }),
    async ({ channel, queues }, { args, ...fields }) => {
      const answer = await channel.call('queue.declare', { ...fields, arguments: table(args) })
      queues.add(fields.queue)
      return answer
    },
  ),
  step(2, 'count', fc.record({ queue }), ({ channel }, fields) =>
    channel.call('queue.declare', { ...fields, passive: true }),
  ),
  step(
    1,
    'delete',
    fc.record({ queue, ifUnused: flag, ifEmpty: flag }),
    async ({ channel, queues }, fields) => {
      const answer = await channel.call('queue.delete', fields)
      queues.delete(fields.queue)
      return answer
    },
  ),
  step(1, 'purge', fc.record({ queue }), ({ channel }, fields) => channel.call('queue.purge', fields)),
  step(
    2,
    'declare exchange',
    fc.record({ type: fc.constantFrom(...EXCHANGE_TYPES), durable: flag, internal: flag }),
    ({ channel }, fields) => channel.call('exchange.declare', { exchange: 'e', ...fields }),
  ),
  step(1, 'delete exchange', fc.record({ exchange, ifUnused: flag }), ({ channel }, fields) =>
    channel.call('exchange.delete', fields),
  ),
  step(6, 'bind', fc.record({ queue, exchange, routingKey: key }), ({ channel }, fields) =>
    channel.call('queue.bind', fields),
  ),
  step(1, 'unbind', fc.record({ queue, exchange, routingKey: key }), ({ channel }, fields) =>
    channel.call('queue.unbind', fields),
  ),
  step(
    1,
    'bind exchanges',
    fc.record({ source: exchange, destination: exchange, routingKey: key }),
    async ({ channel, bindings }, fields) => {
      await channel.call('exchange.bind', fields)
      bindings.push(fields)
    },
  ),
  step(
    14,
    'publish',
    fc.record({
      exchange: fc.oneof(fc.constant(''), exchange),
      routingKey: key,
      mandatory: flag,
      properties: messageProperties,
    }),
    (session, fields) => session.publish(fields),
  ),
  step(10, 'get', fc.record({ queue, noAck: flag }), (session, { queue: from, noAck }) =>
    session.get(from, noAck),
  ),
  step(3, 'ack', fc.record({ index, multiple: flag }), (session, fields) =>
    session.settle('basic.ack', fields),
  ),
  step(5, 'nack', fc.record({ index, multiple: flag, requeue: flag }), (session, fields) =>
    session.settle('basic.nack', fields),
  ),
  step(1, 'recover', fc.constant({ requeue: true }), (session, fields) => session.recover(fields)),
)

/** One channel at a time, a new one where an error ended it; every message is confirmed before the next step. */
class Session {
  readonly #port: number
  readonly #hasSlowQueues: boolean
  /** The exchanges that exist. */
  readonly queues: Set<string> = new Set()
  /** Exchange-to-exchange bindings. Most of these exchanges cannot be deleted. */
  readonly bindings: { source: string; destination: string; routingKey: string }[] = []
  #client!: Client
  #watcher: Channel | undefined
  channel!: Channel
  #tags: number[] = []

  /** `hasSlowQueues`: queues receive dead letters and requeues only after the client has its reply. */
  constructor(port: number, hasSlowQueues: boolean) {
    this.#port = port
    this.#hasSlowQueues = hasSlowQueues
  }

  async run(steps: readonly Step[]): Promise<string[]> {
    const trace: string[] = []
    this.#client = await Client.open(this.#port)
    const watching = await Client.open(this.#port)
    if (this.#hasSlowQueues) this.#watcher = await fullChannel(watching)
    await this.#open()
    for (const { run } of steps) {
      try {
        trace.push(await run(this))
      } catch (error) {
        const { replyCode, closes } = error as { replyCode?: number; closes?: string }
        if (replyCode === undefined) throw error
        trace.push(`closed ${closes} ${replyCode}`)
        if (closes === 'connection') {
          await this.#client.close()
          this.#client = await Client.open(this.#port)
        }
        await this.#open()
      }
    }
    const cleaning = await this.#client.channel()
    for (const name of QUEUES) await cleaning.call('queue.delete', { queue: name })
    await cleaning.call('exchange.delete', { exchange: 'e' })
    for (const binding of this.bindings)
      if (binding.source !== 'e' && binding.destination !== 'e')
        await cleaning.call('exchange.unbind', binding)
    await this.#client.close()
    await watching.close()
    return trace
  }

  async publish({
    exchange: to,
    routingKey,
    mandatory,
    properties,
  }: {
    exchange: string
    routingKey: string
    mandatory: boolean
    properties: MessageProperties
  }): Promise<unknown> {
    this.channel.publish(to, routingKey, 'body', properties, { mandatory })
    const end = await this.channel.confirmed()
    const returned = this.channel.takeMessages().map(shown)
    await this.#settle()
    return [end, returned]
  }

  async get(from: string, noAck: boolean): Promise<unknown> {
    const got = await this.channel.get(from, noAck)
    if (got && !noAck) this.#tags.push(got.fields['deliveryTag'] as number)
    return got && shown(got)
  }

  async settle(
    name: 'basic.ack' | 'basic.nack',
    { index: at, ...fields }: { index: number; multiple: boolean; requeue?: boolean },
  ): Promise<unknown> {
    const deliveryTag = this.#tags[at % this.#tags.length]
    if (deliveryTag === undefined) return 'nothing'
    this.#tags = this.#tags.filter((tag) => (fields.multiple ? tag > deliveryTag : tag !== deliveryTag))
    this.channel.send(name, { deliveryTag, ...fields })
    return this.#settle()
  }

  async recover(fields: { requeue: boolean }): Promise<unknown> {
    this.#tags = []
    await this.channel.call('basic.recover', fields)
    return this.#settle()
  }

  async #open(): Promise<void> {
    this.#tags = []
    this.channel = await this.#client.channel()
    await this.channel.call('confirm.select')
    await this.#settle()
  }

  /** Errors of asynchronous methods arrive before that of a later synchronous one. */
  async #settle(): Promise<void> {
    await this.channel.call('basic.qos')
    if (this.#watcher === undefined) return
    // A queue answers when it has dealt with all that came before, and has sent its dead letters to the next.
    for (let length = 0; length < this.queues.size; length++)
      for (const name of this.queues) {
        await this.#watcher.call('basic.consume', { queue: name, consumerTag: 'watcher' })
        await this.#watcher.call('basic.cancel', { consumerTag: 'watcher' })
      }
  }
}

/** A channel that has used up its prefetch of one, so that its consumers receive nothing. */
async function fullChannel(client: Client): Promise<Channel> {
  const channel = await client.channel()
  const { queue: own } = await channel.call('queue.declare', { exclusive: true })
  await channel.call('basic.qos', { prefetchCount: 1, global: true })
  await channel.call('basic.consume', { queue: own })
  channel.publish('', own, 'the only one')
  await channel.message()
  return channel
}

/** Describes a message without the fields that always differ: times and tags. */
function shown({ body, fields, properties: { headers, ...properties } }: Message): unknown {
  const { deliveryTag: _tag, consumerTag: _consumer, ...rest } = fields
  return { body, rest, properties, headers: headers && plain(headers) }
}

function plain(value: FieldValue | FieldTable): unknown {
  if (Array.isArray(value)) return value.map(plain)
  if (!(value instanceof Map)) return value
  return Object.fromEntries(
    [...value]
      .filter(([name]) => name !== 'time' && !(IS_RABBITMQ_3 && name.startsWith('x-last-death-')))
      .map(([name, inner]) => [name, plain(inner)])
      .sort(),
  )
}

let ours: TestBroker
let theirs: TestBroker

beforeAll(async () => {
  expect(realRabbitMqInstalled, 'apt-get install --no-install-recommends rabbitmq-server').toBe(true)
  ours = await startEmbeddedBroker()
  theirs = await startRealRabbitMq()
})
afterAll(async () => {
  await ours?.stop()
  await theirs?.stop()
})

it('answers whatever a client does as RabbitMQ does', async () => {
  const steps = fc.array(anyStep, { minLength: 25, maxLength: 60 })
  const property = fc.asyncProperty(steps, async (drawn) => {
    const [mine, reference] = await Promise.all([
      new Session(ours.port, false).run(drawn),
      new Session(theirs.port, true).run(drawn),
    ])
    expect(mine).toEqual(reference)
  })
  await fc.assert(property, { numRuns: Math.ceil(15 * effort), endOnFailure: true })
})
