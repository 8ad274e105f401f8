import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { partitionOf } from '../../src/mq/topology/partitions.ts'
import { sentMethods } from './sent-methods.ts'
import { virtualScene } from './virtual-scene.ts'

const ORDERED = { ordered: true, partitions: 1 }
const never = () => new Promise(() => {})

async function start() {
  const scene = await virtualScene('markers')
  const { broker, client, run, until } = scene
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const resetLinks = () => {
    for (const link of broker.network.links) if (!link.closed) link.reset()
  }
  /** Runs a process that `consume` starts, and kills it when `isDone`. */
  const crashing = async (consume, isDone) => {
    const mq = client({ drainTimeoutMs: 0 })
    await run(consume(mq))
    await until(isDone)
    resetLinks()
    await run(mq.close())
  }
  return { ...scene, warn, resetLinks, crashing }
}

describe('a job that blocks the event loop beyond the heartbeat', () => {
  /** The clock advances without any timer, and the broker has closed the connection by then. */
  const block = ({ broker, resetLinks }) => {
    broker.server.time.jumpWall(30_000)
    resetLinks()
  }

  it('is no dead letter if its runs succeed, although each process loses it to the next', async () => {
    const scene = await start()
    const { broker, client, run, pause, warn } = scene
    await run(client().queue('q').send('report'))
    const [runs, dead] = [[], []]
    const clients = Array.from({ length: 7 }, () => client())
    const options = { retryDelaysMs: [], onDead: (error) => void dead.push(error) }
    const compute = (at) => async () => {
      runs.push(at)
      // It takes longer than the others need to reconnect.
      await broker.pause(3_000)
      block(scene)
      await broker.pause(2_500)
    }
    await run(Promise.all(clients.map((mq, at) => mq.queue('q').consume(compute(at), options))))
    await pause(60_000)
    expect(runs.length).toBeGreaterThan(1)
    expect(runs, 'a process recognises what it has handled').toEqual([...new Set(runs)])
    expect(dead).toEqual([])
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('event loop was blocked'), expect.anything())
  })

  it.each([
    ['then fails', { messageId: 'm-1' }, true],
    ['has no id by which to recognise it', {}, false],
  ])('is not repeated for ever if it %s', async (_, properties, fails) => {
    const scene = await start()
    const { broker, client, run, until } = scene
    const dead = []
    let runs = 0
    const compute = async () => {
      runs++
      block(scene)
      await broker.pause(100)
      if (fails) throw new Error('aborted')
    }
    const onDead = (error) => void dead.push(error)
    await run(client().queue('q').consume(compute, { onDead }))
    const channel = await run(client().channel())
    channel.publish({ exchange: '', routingKey: 'q' }, Buffer.from('1'), properties)
    await until(() => dead.length > 0)
    expect([runs, dead]).toMatchObject([5, [{ code: 'MQ_CONSUMER_CRASHED' }]])
  })
})

it('a blocking job that fails in an ordered queue, before the loss is noticed, is not repeated for ever', async () => {
  const { broker, client, run, until, resetLinks } = await start()
  const queue = client().queue('q', ORDERED)
  const dead = []
  const compute = () => {
    broker.server.time.jumpWall(30_000)
    resetLinks()
    throw new Error('failed')
  }
  await run(queue.send('report', { key: 'k' }))
  await run(queue.consume(compute, { onDead: (error) => void dead.push(error) }))
  await until(() => dead.length > 0)
  expect(dead).toMatchObject([{ code: 'MQ_CONSUMER_CRASHED' }])
})

describe('a message that crashes its consumers', () => {
  it('is dead-lettered from a batch, whose other messages do not wait for their batches to fill', async () => {
    const { client, run, crashing } = await start()
    for (const body of ['a', 'poison', 'b']) await run(client().queue('q').send(body))
    const [handled, dead] = [[], []]
    let crashes = 0
    const handle = (bodies) =>
      bodies.includes('poison') ? ++crashes && never() : void handled.push(...bodies)
    const options = { batchSize: 3, batchWaitMs: 60_000, onDead: (error) => void dead.push(error) }
    while (dead.length === 0) {
      const before = crashes
      const isDone = () => crashes > before || (dead.length > 0 && handled.length === 2)
      await crashing((mq) => mq.queue('q').consumeBatches(handle, options), isDone)
      expect(crashes).toBeLessThan(6)
    }
    expect([handled, dead]).toMatchObject([['a', 'b'], [{ code: 'MQ_CONSUMER_CRASHED' }]])
  })

  it('is dead-lettered from an ordered queue, although only its retry in place crashes', async () => {
    const { client, run, crashing } = await start()
    await run(client().queue('q', ORDERED).send('poison', { key: 'k' }))
    const dead = []
    for (let processes = 1; dead.length === 0; processes++) {
      expect(processes).toBeLessThan(8)
      let runs = 0
      const handle = () => (++runs === 1 ? Promise.reject(new Error('first')) : never())
      const options = { retryDelaysMs: [10, 10, 10], onDead: (error) => void dead.push(error) }
      const isDone = () => runs === 2 || dead.length > 0
      await crashing((mq) => mq.queue('q', ORDERED).consume(handle, options), isDone)
    }
  })
})

it('suspects run together again if their records are withdrawn while they wait for their turn', async () => {
  const { broker, client, run, until, crashing } = await start()
  for (const n of [1, 2, 3]) await run(client().queue('q').send(n))
  const options = { concurrency: 3 }
  const untilAborted = (signal) => new Promise((_, reject) => signal.addEventListener('abort', reject))
  let started = 0
  for (const count of [3, 6])
    await crashing(
      (mq) => mq.queue('q').consume(() => ++started && never(), options),
      () => started === count,
    )

  // The third process loses its connection without noticing, so its records stand when the fourth reads them.
  const handle = (_, { signal }) => ++started && untilAborted(signal)
  const survivor = await run(client().queue('q').consume(handle, options))
  const link = broker.network.links.at(-1)
  await until(() => started === 9)
  link.toServer.reset = link.toClient.reset = () => {}
  link.toClient.stall()
  link.server.broken('ECONNRESET')
  void survivor.pause()

  let [running, runningMax, handled] = [0, 0, 0]
  const slow = async () => {
    runningMax = Math.max(runningMax, ++running)
    await broker.pause(30_000)
    running--
    handled++
  }
  await run(client().queue('q').consume(slow, options))
  await until(() => handled === 1)
  expect(runningMax, 'the first has run alone').toBeLessThan(3)
  await until(() => handled === 3)
  expect(runningMax).toBe(2)
})

describe('a backlog that is flagged as redelivered', () => {
  const BACKLOG = 40
  const [OLD_KEY, NEW_KEY] = [0, 1].map((at) => [...'abcdef'].find((key) => partitionOf(key, 2) === at))

  /** Drains the backlog of one partition while messages arrive in the other. */
  async function drain() {
    const { client, run, until } = await start()
    const mq = client()
    const queue = mq.queue('q', { ordered: true, partitions: 2 })
    await run(Promise.all(Array.from({ length: BACKLOG }, () => queue.send('old', { key: OLD_KEY }))))
    const channel = await run(mq.channel())
    await run(Promise.all(Array.from({ length: BACKLOG }, () => channel.get('q.part.0'))))
    await run(channel.close())

    const sent = sentMethods()
    await run(
      queue.consume((body) => body === 'old' && queue.send('new', { key: NEW_KEY }), { concurrency: 2 }),
    )
    await until(() => mq.status.consumers[0].handled === 2 * BACKLOG)
    return sent
  }

  it('gets markers only for its first messages, whatever arrives in another partition', async () => {
    const sent = await drain()
    expect(sent('queue.declare').filter(({ queue }) => queue.includes('.run.'))).toHaveLength(2 + 16)
  })

  it('gets about as many markers in all partitions together as in one', async () => {
    const { client, run, until } = await start()
    const mq = client()
    const queue = mq.queue('q', { ordered: true, partitions: 2 })
    const channel = await run(mq.channel())
    for (const [at, key] of [OLD_KEY, NEW_KEY].entries()) {
      await run(Promise.all(Array.from({ length: 20 }, () => queue.send('old', { key }))))
      await run(Promise.all(Array.from({ length: 20 }, () => channel.get(`q.part.${at}`))))
    }
    await run(channel.close())

    const sent = sentMethods()
    await run(queue.consume(() => {}, { concurrency: 2 }))
    await until(() => mq.status.consumers[0].handled === 40)
    expect(sent('queue.delete')).toHaveLength(1 + 2 + 16)
  })

  it('has its records acknowledged, because a policy could dead-letter rejected ones', async () => {
    const sent = await drain()
    expect(sent('basic.reject', 'basic.nack')).toEqual([])
    expect(sent('basic.ack')).toHaveLength(2 + 16)
  })
})
