import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Channel } from '../../src/mq/connection/channel.ts'
import { scriptedBroker } from './scripted-broker.ts'
import { VirtualBroker } from './virtual-broker.ts'
import { virtualScene } from './virtual-scene.ts'

const ORDERED = { ordered: true, partitions: 1 }
const KEY = { key: 'k' }

const start = () => virtualScene('order')

const schemaOf = (validate) => ({ '~standard': { version: 1, vendor: 'test', validate } })

describe('the content and position of a message', () => {
  /** Takes `ms` for a body with that field, and only then reads whether it is `bad`. */
  const slowSchema = (broker) => {
    const result = (value) => (value.bad ? { issues: [{ message: 'bad' }] } : { value })
    return schemaOf((value) => (value.ms ? broker.pause(value.ms).then(() => result(value)) : result(value)))
  }

  it.each(['send', 'request'])(
    'are fixed when %s is called, although the schema is asynchronous',
    async (method) => {
      const { broker, client, run, until } = await start()
      const seen = []
      await run(
        client()
          .queue('q', ORDERED)
          .consume(({ n }, { headers }) => void seen.push([n, headers.list])),
      )
      const queue = client().queue('q', { ...ORDERED, schema: slowSchema(broker) })
      const [body, list] = [{}, []]
      const calls = [{ ms: 300 }, { ms: 200, bad: true }, { ms: 0 }, { ms: 100 }].map((fields, n) => {
        list[0] = n
        return queue[method](Object.assign(body, { n, bad: false }, fields), { ...KEY, headers: { list } })
      })
      body.bad = true
      const results = await run(Promise.allSettled(calls))
      expect(results.map(({ reason }) => reason?.code)).toEqual([
        undefined,
        'MQ_BODY_INVALID',
        undefined,
        undefined,
      ])
      await until(() => seen.length === 3)
      expect(seen).toEqual([0, 2, 3].map((n) => [n, [n]]))
    },
  )

  it('are fixed across the topics of an exchange, and close waits for the schema', async () => {
    const { broker, client, run, until } = await start()
    const seen = []
    await run(
      client()
        .topic('order.*', ORDERED)
        .subscribe('s', (_, { type }) => void seen.push(type)),
    )
    const mq = client()
    const created = mq.topic('order.created', { ...ORDERED, schema: slowSchema(broker) })
    await run(
      Promise.all([
        created.publish({ ms: 300 }, KEY),
        mq.topic('order.paid', ORDERED).publish({}, KEY),
        mq.close(),
      ]),
    )
    await until(() => seen.length === 2)
    expect(seen).toEqual(['order.created', 'order.paid'])
  })

  it('are fixed although the codec returns the memory of the caller', async () => {
    const { client, run, until, collect } = await start()
    const codec = {
      contentType: 'application/octet-stream',
      encode: (bytes) => bytes,
      decode: ([byte]) => byte,
    }
    const queue = client().queue('q', { codec })
    const bytes = Buffer.alloc(1)
    await run(Promise.all([1, 2].map((n) => queue.send(bytes.fill(n)))))
    const seen = await collect(queue)
    await until(() => seen.length === 2)
    expect(seen).toEqual(['1', '2'])
  })

  it('wait for a schema that never answers only until its timeout, and only within its key', async () => {
    const { client, run, until, collect } = await start()
    const seen = await collect(client().queue('q', ORDERED))
    const schema = schemaOf((value) => (value === 'stuck' ? new Promise(() => {}) : { value }))
    const queue = client().queue('q', { ...ORDERED, schema })
    const stuck = queue.send('stuck', { ...KEY, timeoutMs: 5_000 }).catch((error) => error)
    await run(Promise.all([queue.send('same key', KEY), queue.send('other key', { key: 'other' })]))
    expect(await stuck).toMatchObject({ code: 'MQ_UNCONFIRMED', outcome: 'not-executed' })
    await until(() => seen.length === 2)
    expect(seen).toEqual(['other key', 'same key'])
  })

  it('keep their order in batches although the schema is asynchronous', async () => {
    const { broker, client, run, until } = await start()
    const queue = client().queue('q', { schema: slowSchema(broker) })
    await run(Promise.all([300, 0, 100].map((ms) => queue.send({ ms }))))
    const seen = []
    await run(queue.consumeBatches((bodies) => void seen.push(...bodies.map(({ ms }) => ms))))
    await until(() => seen.length === 3)
    expect(seen).toEqual([300, 0, 100])
  })
})

describe('the redelivered flag', () => {
  it('is set on an original that arrives after its resend', async () => {
    const { broker, client, run, until, collect } = await start()
    const seen = await collect(client().queue('q', ORDERED))
    const queue = client().queue('q', ORDERED)
    await run(queue.send('created', KEY))
    // A proxy keeps what the sender writes, and resets only the sender's side.
    const link = broker.network.links.at(-1)
    link.swallow()
    const paid = queue.send('paid', KEY)
    await run(broker.pause(100))
    link.toServer.reset = link.toClient.reset = () => {}
    link.client.broken('ECONNRESET')
    await run(paid)
    await run(queue.send('shipped', KEY))
    link.toServer.resume()
    await until(() => seen.length === 4)
    expect(seen).toEqual(['created', 'paid!', 'shipped', 'paid!'])
  })

  it('is set on a message that a restarted sender repeats, but not on another one with the same id', async () => {
    const { client, run, until, collect } = await start()
    const seen = await collect(client().queue('q'))
    for (const body of ['a', 'b', 'a']) await run(client().queue('q').send(body, { messageId: 'id' }))
    for (const _ of [1, 2]) await run(client().queue('q').send('c', { messageId: 'c', mayBeDuplicate: true }))
    await until(() => seen.length === 5)
    expect(seen).toEqual(['a', 'b', 'a!', 'c!', 'c!'])
  })

  it('is set on a message that is sent again after its outcome was unknown', async () => {
    const { broker, client, run, until, collect } = await start()
    const queue = client().queue('q')
    await run(queue.send('first'))
    const link = broker.network.links.at(-1)
    link.swallow()
    const failed = await run(queue.send('x', { messageId: 'id', timeoutMs: 100 }).catch((error) => error))
    expect(failed.outcome).toBe('unknown')
    link.resume()
    // Another body, so that the consumer cannot recognise the repeat by itself.
    await run(queue.send('y', { messageId: 'id' }))
    const seen = await collect(queue)
    await until(() => seen.length === 3)
    expect(seen).toEqual(['first', 'x', 'y!'])
  })

  it('is not set on a delayed message whose expiry is shorter than its delay', async () => {
    const { client, run, until, collect } = await start()
    const queue = client().queue('q')
    const seen = await collect(queue)
    await run(queue.send('x', { delayMs: 32_000, expiresMs: 5_000 }))
    await until(() => seen.length === 1)
    expect(seen).toEqual(['x'])
  })

  it('is not set on a message whose delay is rounded up', async () => {
    const { client, run, pause, until, collect } = await start()
    const queue = client().queue('q')
    await run(queue.send('x', { delayMs: 2_100 }))
    // Without a consumer, which would postpone an early message.
    await pause(2_500)
    const channel = await run(client().channel())
    expect(await run(channel.get('q'))).toBeUndefined()
    const seen = await collect(queue)
    await until(() => seen.length === 1)
    expect(seen).toEqual(['x'])
  })

  it('is set on a dead letter', async () => {
    const { client, run, until, collect } = await start()
    const mq = client()
    await run(
      mq.queue('q').consume(() => Promise.reject(new Error('no')), { retryDelaysMs: [], onDead() {} }),
    )
    await run(mq.queue('q').send('x'))
    const seen = await collect(mq.queue('q.dead'))
    await until(() => seen.length === 1)
    expect(seen).toEqual(['x!'])
  })
})

describe('messages with one id and one body', () => {
  it.each([
    ['keys', ORDERED, (name) => ({ key: name })],
    ['headers', {}, (name) => ({ headers: { tenant: name } })],
    ['due times', {}, (name) => ({ delayMs: name.length * 1_000 })],
  ])('but different %s all run when they are redelivered', async (_, options, sendOptions) => {
    const { broker, client, run, pause, until } = await start()
    const queue = client().queue('q', options)
    for (const name of ['a', 'bb', 'ccc'])
      await run(queue.send('x', { messageId: 'id', ...sendOptions(name) }))
    await pause(4_000)
    let runs = 0
    const consumer = await run(
      queue.consume(() => ++runs && broker.pause(500), { concurrency: 1, prefetch: 3 }),
    )
    await until(() => runs === 1)
    await run(consumer.pause())
    await pause(1_000)
    expect(runs).toBe(1)
    await run(consumer.resume())
    await pause(10_000)
    expect(runs).toBe(3)
  })

  it('but different keys are not flagged, and have their own crash markers', async () => {
    const { client, run, until, collect } = await start()
    const queue = client().queue('q', ORDERED)
    const send = () => run(Promise.all(['a', 'b'].map((key) => queue.send('x', { messageId: 'id', key }))))
    const seen = []
    const consumer = await run(queue.consume((_, { redelivered }) => void seen.push(redelivered)))
    await send()
    await until(() => seen.length === 2)
    expect(seen).toEqual([false, false])
    await run(consumer.close())
    await send()
    const channel = await run(client().channel())
    for (const _ of [1, 2]) await run(channel.get('q.part.0'))
    await run(channel.close())
    const call = vi.spyOn(Channel.prototype, 'call')
    onTestFinished(() => call.mockRestore())
    const again = await collect(queue)
    await until(() => again.length === 2)
    const queues = call.mock.calls.map(([, fields]) => fields?.queue)
    expect(new Set(queues.filter((name) => name?.startsWith('q.run.'))).size).toBe(2)
  })

  it('get their own replies as concurrent requests', async () => {
    const { client, run } = await start()
    const queue = client().queue('q', ORDERED)
    await run(queue.consume((_, { key }) => key))
    const replies = ['a', 'b'].map((key) => queue.request('x', { messageId: 'id', key }))
    expect(await run(Promise.all(replies))).toEqual(['a', 'b'])
  })
})

describe('the header CC', () => {
  it('routes a copy, but not again when a handler passes on the headers that it received', async () => {
    const { client, run, pause, collect } = await start()
    const mq = client()
    const archived = await collect(mq.queue('archive'))
    let runs = 0
    await run(
      mq.queue('audit').consume(async (body, { headers }) => {
        if (++runs > 1) return
        await mq.queue('archive').send(body, { headers: { ...headers, step: 2 } })
        await mq.queue('archive').send(body, { headers, delayMs: 1_000 })
      }),
    )
    await run(mq.queue('orders').send('x', { headers: { CC: ['audit'] } }))
    await pause(5_000)
    expect({ runs, archived }).toEqual({ runs: 1, archived: ['x', 'x'] })
  })

  it.each(['CC', 'BCC'])('is refused with a delay as %s', async (name) => {
    const { client, run } = await start()
    const sending = client()
      .queue('q')
      .send('x', { headers: { [name]: ['audit'] }, delayMs: 1_000 })
    expect(await run(sending.catch(({ code }) => code))).toBe('OPTION_INVALID')
  })
})

describe('a full queue whose answers are lost with the connection', () => {
  async function startWith(bodies) {
    const scene = await start()
    const queue = scene.client().queue('q', { ...ORDERED, maxLength: 2 })
    for (const body of bodies) await scene.run(queue.send(body, KEY))
    const link = scene.broker.network.links.at(-1)
    link.toClient.stall()
    return { ...scene, queue, link }
  }

  it('makes the outcome of a refused resend unknown', async () => {
    const { run, pause, until, collect, queue, link } = await startWith(['a'])
    const sending = queue.send('b', KEY).catch((error) => error)
    await pause(100)
    link.reset()
    expect(await run(sending)).toMatchObject({ code: 'MQ_NOT_TAKEN', outcome: 'unknown' })
    const refused = await run(queue.send('c', KEY).catch((error) => error))
    expect(refused).toMatchObject({ code: 'MQ_NOT_TAKEN', outcome: 'not-executed' })
    const seen = await collect(queue)
    await until(() => seen.length === 2)
    expect(seen).toEqual(['a', 'b'])
  })

  it('can get a resend after a later message that was not awaited, and flags it', async () => {
    const { client, run, pause, until, collect, queue, link } = await startWith(['a', 'b'])
    const sends = [queue.send('refused', KEY)]
    await pause(100)
    const seen = await collect(client().queue('q', { ...ORDERED, maxLength: 2 }))
    sends.push(queue.send('later', KEY))
    await until(() => seen.length === 3)
    link.reset()
    await run(Promise.all(sends))
    await until(() => seen.length === 4)
    expect(seen).toEqual(['a', 'b', 'later', 'refused!'])
  })
})

it('all consumers start although the connection is lost while they declare their queues', async () => {
  const { broker, client, run, pause, until } = await start()
  const [mq, seen] = [client(), []]
  await run(mq.queue('first').consume(() => {}))
  const link = broker.network.links.at(-1)
  link.swallow()
  const names = ['a', 'b', 'c']
  const starts = names.map((name) => mq.queue(name).consume((body) => void seen.push(body)))
  await pause(100)
  link.reset()
  await run(Promise.all(starts))
  for (const name of names) await run(mq.queue(name).send(name))
  await until(() => seen.length === 3)
  expect(seen).toEqual(names)
})

describe('a consumer with prefetched messages', () => {
  const consumers = {
    'an ordered queue': [ORDERED, KEY, (queue, handle) => queue.consume(handle)],
    'a plain queue': [{}, {}, (queue, handle) => queue.consume(handle, { prefetch: 3 })],
    batches: [
      {},
      {},
      (queue, handle) => queue.consumeBatches(([n]) => handle(n), { batchSize: 1, prefetch: 3 }),
    ],
  }

  /** The handler of the first of three messages runs until `finish` is called. */
  async function busy(kind) {
    const scene = await start()
    const { broker, client, run, pause } = scene
    const [options, key, consume] = consumers[kind]
    const queue = client().queue('q', options)
    for (const n of [1, 2, 3]) await run(queue.send(n, key))
    const started = []
    let finish = () => {}
    const finished = new Promise((resolve) => {
      finish = resolve
    })
    await run(consume(client().queue('q', options), (n) => started.push(n) && finished))
    await pause(200)
    expect(started).toEqual([1])
    return { ...scene, queue, started, finish, link: broker.network.links.at(-1) }
  }

  it.each(Object.keys(consumers))('of %s starts none after another consumer has taken over', async (kind) => {
    const { pause, until, collect, queue, started, finish, link } = await busy(kind)
    // The broker closes the connection, and the consumer does not notice.
    link.toClient.stall()
    link.toServer.reset = link.toClient.reset = () => {}
    link.server.broken('ECONNRESET')
    const taken = await collect(queue)
    await until(() => taken.length === 3)
    await pause(1_100)
    finish()
    await pause(60_000)
    expect(started).toEqual([1])
  })

  /** The broker closes the connection, and another consumer handles `count` messages before the held output arrives. */
  async function takeOver({ pause, until, collect }, queue, link, count) {
    await pause(100)
    link.toServer.reset = link.toClient.reset = () => {}
    link.server.broken('ECONNRESET')
    const taken = await collect(queue)
    await until(() => taken.length === count)
    await pause(1_100)
    link.toClient.resume()
    await pause(60_000)
  }

  it.each(Object.keys(consumers))(
    'of %s starts none that arrive after a silence and a takeover',
    async (kind) => {
      const scene = await start()
      const { broker, client, run } = scene
      const [options, key, consume] = consumers[kind]
      const [queue, started] = [client().queue('q', options), []]
      await run(queue.send(1, key))
      await run(consume(client().queue('q', options), (n) => void started.push(n)))
      await scene.pause(200)
      const link = broker.network.links.at(-1)
      link.toClient.stall()
      for (const n of [2, 3]) await run(queue.send(n, key))
      await takeOver(scene, queue, link, 2)
      expect(started).toEqual([1])
    },
  )

  it('starts none after a late reply to its probe', async () => {
    const scene = await busy('an ordered queue')
    const { pause, queue, started, finish, link } = scene
    link.toClient.stall()
    await pause(1_100)
    finish()
    await takeOver(scene, queue, link, 2)
    expect(started).toEqual([1])
  })

  it.each([
    ['never while messages keep arriving', 500, 0],
    ['once for each message after a silence', 7_000, 6],
  ])('probes %s', async (_, gapMs, probes) => {
    const { client, run, pause, collect } = await start()
    const queue = client().queue('q')
    const seen = await collect(queue)
    const call = vi.spyOn(Channel.prototype, 'call')
    onTestFinished(() => call.mockRestore())
    for (let n = 0; n < 6; n++) await pause(gapMs).then(() => run(queue.send(n)))
    await pause(100)
    expect(seen).toHaveLength(6)
    expect(call.mock.calls.filter(([name]) => name === 'basic.cancel')).toHaveLength(probes)
  })

  it('starts them although each probe takes more than a second', async () => {
    const broker = new VirtualBroker('slow')
    let probes = 0
    const deliver = (peer, channel, deliveryTag) =>
      broker.pause(deliveryTag * 10_000).then(() => peer.deliver(channel, { deliveryTag }))
    broker.listen(
      scriptedBroker({
        'basic.consume': (peer, channel) => {
          peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
          for (const tag of [1, 2]) void deliver(peer, channel, tag)
        },
        'basic.cancel': async (peer, channel) => {
          probes++
          await broker.pause(1_500)
          peer.send(channel, 'basic.cancel-ok', { consumerTag: 'fenbu' })
        },
      }),
    )
    const [mq, probesAtStart] = [broker.client(), []]
    await broker.until(mq.queue('q').consume(() => void probesAtStart.push(probes), { prefetch: 2 }))
    await broker.until(broker.pause(30_000))
    expect(probesAtStart).toEqual([2, 3])
    await broker.until(mq.close())
  })

  it('probes the connection after its machine was suspended, and then continues', async () => {
    const { broker, pause, started, finish, link } = await busy('an ordered queue')
    link.swallow()
    broker.server.time.jumpWall(60_000)
    finish()
    await pause(500)
    expect(started).toEqual([1])
    link.resume()
    await pause(500)
    expect(started).toEqual([1, 2, 3])
  })
})

it.each([
  { 'x-queue-type': 'quorum', 'x-delivery-limit': 20 },
  { 'x-queue-type': 'quorum', 'x-delivery-limit': 1 },
  { 'x-delivery-limit': 20 },
])('a backlog with %j keeps its order when the broker crashes', async (args) => {
  const { broker, client, run, until, collect } = await start()
  const queue = client().queue('q', { arguments: args })
  for (const n of [1, 2]) await run(queue.send(n))
  broker.crash('kill')
  await broker.start()
  await run(queue.send(3))
  const seen = await collect(queue)
  await until(() => seen.length === 3)
  expect(seen.map((one) => one[0])).toEqual(['1', '2', '3'])
})

it('a message that is sent with the headers of a delivery inherits only those of the application', async () => {
  const { client, run, until } = await start()
  const mq = client()
  const seen = []
  await run(
    mq
      .queue('next')
      .consume(
        (_, { attempt, redelivered, routingKey, headers }) =>
          void seen.push({ attempt, redelivered, routingKey, headers }),
      ),
  )
  const forward = async (body, { attempt, headers }) => {
    if (attempt === 1) throw new Error('try again')
    expect(Object.keys(headers)).toEqual(
      expect.arrayContaining(['fenbu-attempt', 'fenbu-expires-at', 'x-death']),
    )
    await mq.queue('next').send(body, { headers, delayMs: 4_000 })
  }
  await run(mq.queue('first').consume(forward, { retryDelaysMs: [10] }))
  await run(mq.queue('first').send('x', { headers: { tenant: 'a' }, expiresMs: 2_000 }))
  await until(() => seen.length === 1)
  expect(seen).toMatchObject([
    { attempt: 1, redelivered: false, routingKey: 'next', headers: { tenant: 'a' } },
  ])
  expect(Object.keys(seen[0].headers).filter((name) => name.startsWith('fenbu-'))).toEqual(['fenbu-due-at'])
})

it.each([
  ['an ordered queue', ORDERED, KEY],
  ['a plain queue', {}, {}],
])('a dead letter that is sent to %s again runs, also when it is redelivered', async (_, options, key) => {
  const { client, run, pause, until } = await start()
  const queue = client().queue('q', options)
  const handled = []
  let isDead = false
  const handle = (body) => {
    if (!isDead) throw new Error('no')
    handled.push(body)
  }
  const onDead = () => {
    isDead = true
  }
  const consumer = await run(queue.consume(handle, { retryDelaysMs: [10], onDead }))
  await run(queue.send('x', { ...key, messageId: 'id' }))
  await until(() => isDead)
  await pause(100)
  await run(consumer.pause())
  await run(queue.send('x', { ...key, messageId: 'id' }))
  const channel = await run(client().channel())
  expect(await run(channel.get(options.ordered ? 'q.part.0' : 'q'))).toBeDefined()
  await run(channel.close())
  await run(consumer.resume())
  await pause(1_000)
  expect(handled).toEqual(['x'])
})

it('the consumer of a replicated ordered queue flushes its acknowledgements before it closes', async () => {
  const { client, run, until } = await start()
  const queue = client().queue('q', { ...ORDERED, arguments: { 'x-queue-type': 'quorum' } })
  await run(Promise.all(Array.from({ length: 40 }, (_, n) => queue.send(n, { key: `${n}` }))))
  let handled = 0
  const consumer = await run(queue.consume(() => void handled++))
  await until(() => handled === 40)
  const call = vi.spyOn(Channel.prototype, 'call')
  onTestFinished(() => call.mockRestore())
  await run(consumer.close())
  const { calls, contexts } = call.mock
  const channel = contexts[calls.findIndex(([, fields]) => fields?.queue === 'q.part.0')]
  const methods = calls.filter((_, at) => contexts[at] === channel).map(([name]) => name)
  expect(methods).toEqual(['basic.consume', 'basic.cancel', 'channel.close'])
})

describe('a message that the broker has dead-lettered', () => {
  it('is flagged as redelivered', async () => {
    const { client, run, until, collect } = await start()
    await run(client().queue('q', { keepExpired: true }).send('x', { expiresMs: 1_000 }))
    const seen = await collect(client().queue('q.dead'))
    await until(() => seen.length === 1)
    expect(seen).toEqual(['x!'])
  })

  it('does not expire again, although it was delayed', async () => {
    const { client, run, pause, collect } = await start()
    const queue = client().queue('q', { maxLength: 1, whenFull: 'dead-letter' })
    await run(queue.send('delayed', { delayMs: 1_000, expiresMs: 1_000 }))
    await pause(1_500)
    await run(queue.send('plain'))
    await pause(5_000)
    const seen = await collect(client().queue('q.dead'))
    await pause(1_000)
    expect(seen).toEqual(['delayed!'])
  })
})

it.each([{}, { 'x-delivery-limit': 5 }])(
  'the consumer of a quorum queue with %j flushes the acknowledgements of its last handlers',
  async (args) => {
    const { broker, client, run, until, collect } = await start()
    const queue = client().queue('q', { arguments: { 'x-queue-type': 'quorum', ...args } })
    await run(Promise.all(Array.from({ length: 22 }, (_, n) => queue.send(n))))
    let started = 0
    const consumer = await run(
      queue.consume(() => ++started && broker.pause(5_000), { concurrency: 20, prefetch: 20 }),
    )
    await until(() => started === 20)
    const call = vi.spyOn(Channel.prototype, 'call')
    onTestFinished(() => call.mockRestore())
    await run(consumer.close())
    const methods = call.mock.calls.map(([name]) => name)
    expect(methods.slice(-3)).toEqual(['basic.consume', 'basic.cancel', 'channel.close'])
    const seen = await collect(queue)
    await until(() => seen.length === 2)
    expect(seen).toEqual(['20!', '21'])
  },
)

it.each([
  [{}, 23],
  [{ 'x-delivery-limit': 1 }, 4],
])(
  'the flushes of closing consumers drop no message at the delivery limit of %j',
  async (args, consumers) => {
    const { broker, client, run, pause, until, collect } = await start()
    const queue = client().queue('q', { arguments: { 'x-queue-type': 'quorum', ...args } })
    await run(Promise.all(Array.from({ length: consumers * 17 }, () => queue.send('handled'))))
    await run(queue.send('waiting'))
    const running = []
    for (let n = 0; n < consumers; n++) {
      const handle = () => broker.pause(5_000 + n * 500)
      running.push(await run(queue.consume(handle, { concurrency: 17, prefetch: 17 })))
    }
    await pause(100)
    await run(Promise.all(running.map((consumer) => consumer.close())))
    const seen = await collect(queue)
    await until(() => seen.length === 1)
    expect(seen).toEqual(['waiting!'])
  },
)
