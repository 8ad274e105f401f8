import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Channel } from '../../src/mq/connection/channel.ts'
import { nonRetryable, retryAfter } from '../../src/mq/index.ts'
import { virtualScene } from './virtual-scene.ts'

const ORDERED = { ordered: true, partitions: 1 }
const KEY = { key: 'k' }
const KINDS = [
  ['a plain queue', {}, {}],
  ['an ordered queue', ORDERED, KEY],
]

async function start() {
  const scene = await virtualScene('attempts')
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const dead = []
  const onDead = (error) => void dead.push(error.code ?? error.message)
  return { ...scene, warn, dead, onDead, nowMs: () => scene.broker.server.time.nowMs }
}

describe('retryAfter', () => {
  it.each(KINDS)(
    'delays each retry in %s by its own time, and uses up the attempts',
    async (_, options, key) => {
      const { client, run, pause, dead, onDead, nowMs } = await start()
      const delaysMs = [0, 300, 1_500, 45_678]
      const queue = client().queue('q', options)
      const startsMs = []
      const handle = (_, { attempt }) => {
        startsMs.push(nowMs())
        throw retryAfter(delaysMs[attempt - 1] ?? 1, new Error('busy'))
      }
      await run(queue.consume(handle, { retryDelaysMs: delaysMs.map(() => 20_000), onDead }))
      await run(queue.send('x', key))
      await pause(50_000)
      expect(dead).toEqual(['busy'])
      for (const [at, delayMs] of delaysMs.entries()) {
        expect(startsMs[at + 1] - startsMs[at]).toBeGreaterThanOrEqual(delayMs - 1)
        expect(startsMs[at + 1] - startsMs[at]).toBeLessThan(delayMs + 300)
      }
    },
  )

  it('declares few queues for many different delays', async () => {
    const { client, run, until } = await start()
    const call = vi.spyOn(Channel.prototype, 'call')
    onTestFinished(() => call.mockRestore())
    const queue = client().queue('q')
    let handled = 0
    const handle = (n, { attempt }) =>
      attempt > 1 ? void handled++ : Promise.reject(retryAfter(n * 333, 'busy'))
    await run(queue.consume(handle, { concurrency: 10 }))
    await run(Promise.all(Array.from({ length: 10 }, (_, n) => queue.send(n))))
    await until(() => handled === 10)
    const declared = call.mock.calls
      .map(([, fields]) => fields?.queue)
      .filter((name) => name?.includes('retry'))
    expect(new Set(declared)).toEqual(new Set(['q.retry.1', 'q.retry.1000', 'q.retry.2000']))
  })

  it('dead-letters a message that would expire first', async () => {
    const { client, run, pause, dead, onDead } = await start()
    const queue = client().queue('q')
    await run(queue.consume(() => Promise.reject(retryAfter(60_000, new Error('busy'))), { onDead }))
    await run(queue.send('x', { expiresMs: 30_000 }))
    await pause(500)
    expect(dead).toEqual(['busy'])
  })

  it.each([Number.NaN, 2 ** 31, '5'])('refuses the delay %s', (delayMs) => {
    expect(() => retryAfter(delayMs, new Error())).toThrow(
      expect.objectContaining({ code: 'OPTION_INVALID' }),
    )
  })
})

describe('nonRetryable', () => {
  it.each([
    ['as the cause of another error', (error) => new Error('rolled back', { cause: nonRetryable(error) })],
    ['around retryAfter', (error) => nonRetryable(retryAfter(10, error))],
  ])('applies %s', async (_, wrap) => {
    const { client, run, pause, dead, onDead } = await start()
    const queue = client().queue('q')
    await run(queue.consume(() => Promise.reject(wrap(Object.freeze(new Error('bad')))), { onDead }))
    await run(queue.send('x'))
    await pause(500)
    expect(dead).toEqual(['bad'])
  })

  it('dead-letters only the messages of a batch that fail on their own, without a delay', async () => {
    const { client, run, pause, dead, onDead } = await start()
    const queue = client().queue('q')
    for (const body of ['a', 'bad', 'b']) await run(queue.send(body))
    const calls = []
    const handle = (bodies, [{ attempt, redelivered }]) => {
      calls.push(`${bodies} #${attempt}${redelivered ? '!' : ''}`)
      if (bodies.includes('bad')) throw nonRetryable(new Error('bad'))
    }
    await run(queue.consumeBatches(handle, { batchSize: 3, batchWaitMs: 60_000, onDead }))
    await pause(500)
    expect(calls).toEqual(['a,bad,b #1', 'a #1!', 'bad #1!', 'b #1!'])
    expect(dead).toEqual(['bad'])
  })
})

describe('handlerTimeoutMs', () => {
  it.each([
    ['waits for a handler that ends soon', 3_000, ['start 1', 'end 1', 'start 2', 'end 2'], 0],
    ['continues with a warning if it does not', 20_000, ['start 1', 'start 2', 'end 2', 'end 1'], 1],
  ])('of an ordered queue: the key %s', async (_, takesMs, expected, warnings) => {
    const { broker, client, run, pause, warn, dead, onDead } = await start()
    const mq = client()
    const queue = mq.queue('q', ORDERED)
    const events = []
    const handle = async (n) => {
      events.push(`start ${n}`)
      if (n === 1) await broker.pause(takesMs)
      events.push(`end ${n}`)
    }
    await run(queue.consume(handle, { handlerTimeoutMs: 1_000, retryDelaysMs: [], onDead }))
    for (const n of [1, 2]) await run(queue.send(n, KEY))
    await pause(30_000)
    expect(events).toEqual(expected)
    expect(dead).toEqual(['MQ_HANDLER_TIMEOUT'])
    expect(mq.status.consumers[0]).toMatchObject({ handled: 1, dead: 1, running: 0 })
    expect(warn.mock.calls.filter(([text]) => text.includes('key "k" still runs'))).toHaveLength(warnings)
  })

  it('does not count the wait for a batch', async () => {
    const { broker, client, run, pause } = await start()
    const mq = client()
    await run(
      mq.queue('q').consumeBatches(() => broker.pause(900), { handlerTimeoutMs: 1_000, batchWaitMs: 3_000 }),
    )
    await run(mq.queue('q').send('x'))
    await pause(5_000)
    expect(mq.status.consumers[0]).toMatchObject({ handled: 1, retried: 0 })
  })

  it('leaves the signal to abort when the connection is lost', async () => {
    const { broker, client, run, until } = await start()
    const queue = client().queue('q')
    const signals = []
    await run(
      queue.consume((_, { signal }) => signals.push(signal) && broker.pause(1_000), {
        handlerTimeoutMs: 9_000,
      }),
    )
    await run(queue.send('x'))
    await until(() => signals.length === 1)
    for (const link of broker.network.links) link.reset()
    await until(() => signals[0].aborted)
    expect(signals[0].reason.code).toBe('MQ_CONNECTION_LOST')
  })

  it.each([0, 1.5, '1'])('refuses %j', async (handlerTimeoutMs) => {
    const { client } = await start()
    const queue = client().queue('q')
    await expect(queue.consume(() => {}, { handlerTimeoutMs })).rejects.toMatchObject({
      code: 'OPTION_INVALID',
    })
  })
})

it('a request whose handler outlives its connection is answered, and not handled again', async () => {
  const { broker, client, run } = await start()
  let runs = 0
  const handle = async () => {
    link.reset()
    await broker.pause(1_000)
    return ++runs
  }
  await run(client().queue('q').consume(handle))
  const link = broker.network.links.at(-1)
  expect(await run(client().queue('q').request('x'))).toBe(1)
  expect(runs).toBe(1)
})

describe('an expired message', () => {
  it.each(KINDS)('is not handled after a slow one in %s', async (_, options, key) => {
    const { broker, client, run, pause, dead, onDead } = await start()
    const queue = client().queue('q', options)
    const seen = []
    await run(queue.consume((body) => seen.push(body) && broker.pause(500), { prefetch: 3, onDead }))
    for (const [body, expiresMs] of Object.entries({ slow: 300, expired: 300, valid: 2_000 }))
      await run(queue.send(body, { ...key, expiresMs }))
    await pause(2_000)
    expect([seen, dead]).toEqual([['slow', 'valid'], ['MQ_MESSAGE_EXPIRED']])
  })

  it('is left out of the batch for which it has waited', async () => {
    const { client, run, pause, dead, onDead } = await start()
    const queue = client().queue('q')
    const batches = []
    await run(queue.consumeBatches((bodies) => void batches.push(bodies), { batchWaitMs: 3_000, onDead }))
    await run(Promise.all([queue.send('expired', { expiresMs: 1_000 }), queue.send('valid')]))
    await pause(4_000)
    expect([batches, dead]).toEqual([[['valid']], ['MQ_MESSAGE_EXPIRED']])
  })

  it.each([
    ['of another client', {}],
    ['whose sender has a slow clock', { headers: new Map([['fenbu-expires-at', 1]]) }],
  ])('%s is recognised by its wait in the consumer', async (_, more) => {
    const { broker, client, run, pause, dead, onDead } = await start()
    const seen = []
    const handle = (n) => seen.push(n) && broker.pause(1_500)
    await run(client().queue('q').consume(handle, { prefetch: 3, onDead }))
    const channel = await run(client().channel())
    for (const n of [1, 2, 3])
      channel.publish({ exchange: '', routingKey: 'q' }, Buffer.from(`${n}`), { expiration: '2000', ...more })
    await pause(5_000)
    expect([seen, dead]).toEqual([[1, 2], ['MQ_MESSAGE_EXPIRED']])
  })
})

describe.each([
  ['a plain queue', {}, {}, false],
  ['an ordered queue', ORDERED, KEY, false],
  ['batches', {}, {}, true],
])('a request to %s', (_, options, key, isBatch) => {
  const failure = (code) => Object.assign(new Error('refused'), { code })
  const timeOut = (signal) =>
    new Promise((resolve) => signal.addEventListener('abort', () => resolve('late')))

  /** Sends one request, whose first attempt runs `first`. Any later attempt succeeds. */
  async function request(first) {
    const { client, run, pause, dead, onDead, nowMs } = await start()
    const queue = client().queue('q', options)
    const attempts = []
    const handle = (_, { attempt, signal }) => (attempts.push(attempt) === 1 ? first(signal) : undefined)
    const limits = { handlerTimeoutMs: 1_000, onDead }
    await run(
      isBatch
        ? queue.consumeBatches((_, [context]) => handle(_, context), { ...limits, batchSize: 1 })
        : queue.consume(handle, limits),
    )

    const startMs = nowMs()
    const error = await run(queue.request('x', key).catch((error) => error))
    const seconds = Math.floor((nowMs() - startMs) / 1_000)
    await pause(120_000)
    return { codes: error && [error.code, error.cause.code], seconds, attempts, dead }
  }

  it.each([
    ['nonRetryable', () => Promise.reject(nonRetryable(failure('GONE'))), 'GONE', 0],
    ['a retryAfter beyond its timeout', () => Promise.reject(retryAfter(40_000, failure('BUSY'))), 'BUSY', 0],
    ['handlerTimeoutMs', timeOut, 'MQ_HANDLER_TIMEOUT', 1],
  ])('fails at once after %s, and does not run again', async (_, first, code, seconds) => {
    const codes = ['MQ_REQUEST_FAILED', code]
    expect(await request(first)).toEqual({ codes, seconds, attempts: [1], dead: [code] })
  })

  it('waits for a retryAfter within its timeout', async () => {
    const outcome = await request(() => Promise.reject(retryAfter(3_000, failure('BUSY'))))
    expect(outcome).toEqual({ codes: undefined, seconds: 3, attempts: [1, 2], dead: [] })
  })
})
