import { setImmediate } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect, retryAfter } from '../../src/mq/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { gate } from '../rpc/fixture.ts'

const DAY_MS = 86_400_000

async function open(options = {}) {
  const server = await startServer({ only: ['mq'], ...options })
  const mq = connect(server.amqpUrl, { drainTimeoutMs: 0 })
  onTestFinished(() => mq.close().then(() => server.close()))
  return { server, mq, settle: (skipMs) => server.settle({ skipMs, timeoutMs: 30_000 }) }
}

/** Returns the list of the bodies of all attempts. */
async function record(queue, handle = () => {}, options = {}) {
  const bodies = []
  await queue.consume((body, context) => bodies.push(body) && handle(body, context), {
    onDead() {},
    ...options,
  })
  return bodies
}

function decline(): never {
  throw new Error('declined')
}

it('waits for a chain of handlers and for sends that nothing awaits, but not for a queue without a consumer', async () => {
  const { mq, settle } = await open()
  const steps = mq.queue('steps')
  const bodies = await record(steps, async (step) => {
    await setImmediate()
    if (step < 20) void steps.send(step + 1)
  })
  await mq.queue('unread').send(1)

  void steps.send(1)
  await settle()
  expect(bodies).toHaveLength(20)
})

it.each([
  ['a queue', {}, undefined],
  ['an ordered queue', { ordered: true }, { key: 'k' }],
])('runs the default retries of %s as far as the time reaches', async (_, options, sent) => {
  const { mq, settle } = await open()
  const jobs = mq.queue('jobs', options)
  const bodies = await record(jobs, decline)
  await jobs.send(1, sent)

  await settle(11_000)
  expect([bodies.length, await jobs.deadLetters()]).toEqual([3, []])
  await settle(60_000)
  expect([bodies.length, await jobs.deadLetters()]).toMatchObject([4, [{ body: 1 }]])
})

it('waits for an asynchronous onDead', async () => {
  const { server, mq, settle } = await open()
  const [called, saved] = [gate(), gate()]
  await mq.queue('jobs').consume(decline, { retryDelaysMs: [], onDead: () => called.open() ?? saved.opened })
  await mq.queue('jobs').send(1)
  await called.opened

  await expect(server.settle({ timeoutMs: 1_000 })).rejects.toThrow('onDead has not ended')
  saved.open()
  await settle()
})

it('does not wait for the messages behind a retry of their key', async () => {
  const { mq, settle } = await open()
  const steps = mq.queue('steps', { ordered: true, partitions: 1 })
  const failOnce = (body, { attempt }) => body === 0 && attempt === 1 && decline()
  const bodies = await record(steps, failOnce, { retryDelaysMs: [DAY_MS], concurrency: 1, prefetch: 2 })
  for (const body of [0, 1, 2, 3]) await steps.send(body, { key: 'k' })

  await settle()
  expect(bodies).toEqual([0])
  await settle(DAY_MS)
  expect(bodies).toEqual([0, 0, 1, 2, 3])
})

it.each(['running', 'frozen'])(
  'delivers delays in their order, also after a skip, with a %s Date',
  async (date) => {
    if (date === 'frozen') vi.useFakeTimers({ toFake: ['Date'] })
    onTestFinished(() => void vi.useRealTimers())
    const { mq, settle } = await open()
    const reminders = mq.queue('reminders')
    const bodies = await record(reminders, (body, { attempt }) => {
      if (body === 'retried' && attempt === 1) throw retryAfter(5 * 3_600_000, new Error('busy'))
    })

    for (const round of [1, 2]) {
      await reminders.send('day', { delayMs: DAY_MS, expiresMs: 600_000 })
      await reminders.send('hour', { at: new Date(Date.now() + 3_600_000) })
      await reminders.send('retried')
      await settle(DAY_MS - 600_000)
      expect(bodies.splice(0), `round ${round}`).toEqual(['retried', 'hour', 'retried'])
      await settle(600_000)
      expect(bodies.splice(0)).toEqual(['day'])
    }
  },
)

it('advances x-delay and the expiry of messages, but no expiry of a queue and no consumer timeout', async () => {
  const { mq, settle } = await open()
  const received = []
  const channel = await mq.channel({ message: ({ body }) => received.push(Buffer.from(body).toString()) })
  const declare = (queue, more) =>
    channel.call('queue.declare', { queue, durable: true, arguments: new Map(more) })
  const delayed = new Map([['x-delayed-type', 'fanout']])
  await channel.call('exchange.declare', { exchange: 'later', type: 'x-delayed-message', arguments: delayed })
  await declare('delayed', [])
  await channel.call('queue.bind', { queue: 'delayed', exchange: 'later' })
  await channel.call('basic.consume', { queue: 'delayed', noAck: true })
  channel.publish({ exchange: 'later', routingKey: '' }, Buffer.from('a'), {
    headers: new Map([['x-delay', DAY_MS]]),
  })
  await declare('idle', [['x-expires', 600_000]])
  await mq.queue('expiring').send(1, { expiresMs: 600_000 })
  await mq.queue('held').send(1)
  await channel.get('held')

  await settle(DAY_MS)
  const countOf = async (queue) =>
    (await channel.call('queue.declare', { queue, passive: true })).messageCount
  expect([await countOf('idle'), await countOf('expiring'), await countOf('held'), received]).toEqual([
    0,
    0,
    0,
    ['a'],
  ])
})

it('names the busy queue at its timeout, and skips no time while a handler runs', async () => {
  const { server, mq, settle } = await open()
  const [started, finished] = [gate(), gate()]
  let signal: AbortSignal
  const handle = (_, context) => {
    signal = context.signal
    started.open()
    return finished.opened
  }
  await mq.queue('exports').consume(handle, { handlerTimeoutMs: 600_000 })
  await mq.queue('exports').send(1)
  await started.opened

  await expect(server.settle({ skipMs: DAY_MS, timeoutMs: 1_000 })).rejects.toMatchObject({
    code: 'SERVER_NOT_SETTLED',
    message: expect.stringContaining('queue "exports" has 0 ready and 1 unacknowledged'),
  })
  expect(signal.aborted).toBe(false)
  finished.open()
  await settle()
})

it('waits for a consumer that reconnects, begins again after a reset, and leaves other servers alone', async () => {
  const [{ server, mq, settle }, other] = [await open(), await open()]
  const bodies = await record(mq.queue('jobs'))
  const untouched = await record(other.mq.queue('jobs'))
  await other.mq.queue('jobs').send('other', { delayMs: DAY_MS })
  await settle(2 * DAY_MS)

  await server.reset()
  await mq.queue('jobs').send('now')
  await mq.queue('jobs').send('later', { delayMs: DAY_MS })
  await Promise.all([settle(), other.settle()])
  expect([bodies, untouched]).toEqual([['now'], []])
  await settle(DAY_MS)
  expect(bodies).toEqual(['now', 'later'])
})

it('refuses invalid options and a closed server', async () => {
  const server = await startServer({ only: ['coordination'] })
  await server.settle({ skipMs: DAY_MS })
  await expect(server.settle({ skipMs: -1 })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  await expect(server.settle({ skip: 1 })).rejects.toMatchObject({ code: 'OPTION_UNKNOWN' })
  await server.close()
  await expect(server.settle()).rejects.toThrow('a running server')
})
