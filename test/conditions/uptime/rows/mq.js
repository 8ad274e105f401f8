import assert from 'node:assert/strict'
import { connect } from 'fenbu/mq'
import { closing } from '../../cell.js'
import { onEach } from '../engines.js'
import { Arrivals, decline, ignore, members } from '../setups.js'

/** The heap of a client rises and falls by a few KB within some hundred operations. */
const keeps = { heapBytes: [-Infinity, 80] }

/** `open` gets a client, and returns the operation. */
const using = (title, row, open) =>
  onEach(['amqp'], title, {
    ...row,
    keeps,
    open: async (url) => ({ run: await open(closing(connect(url)), url) }),
  })

async function deleteQueues(mq, ...queues) {
  const channel = await mq.channel()
  for (const queue of queues) await channel.call('queue.delete', { queue })
  await channel.close()
}

export const rows = {
  ...using(
    'messages with a retry',
    { reconnects: true, covers: ['mq Queue.send', 'mq Queue.consume'] },
    async (mq) => {
      const arrivals = new Arrivals()
      const handler = (name, { attempt, signal }) => {
        signal.throwIfAborted()
        return attempt === 1 ? decline() : arrivals.arrive(name)
      }
      await mq.queue('jobs').consume(handler, { retryDelaysMs: [1, 1, 1], handlerTimeoutMs: 60_000 })
      return (name, signal) => arrivals.after(name, () => mq.queue('jobs').send(name, { signal }))
    },
  ),
  ...using(
    'ordered events',
    { reconnects: true, covers: ['mq MqClient.topic', 'mq Topic.publish', 'mq Topic.subscribe'] },
    async (mq) => {
      const arrivals = new Arrivals()
      const topic = () => mq.topic('paid', { ordered: true })
      await topic().subscribe('audit', arrivals.arrive, { partitions: 2 })
      return (key, signal) => arrivals.after(key, () => topic().publish(key, { key, signal }))
    },
  ),
  ...using('batches', { covers: ['mq Queue.consumeBatches', 'mq Topic.subscribeBatches'] }, async (mq) => {
    const arrivals = new Arrivals()
    const handler = (batch) => {
      for (const each of batch) arrivals.arrive(each.body ?? each)
    }
    await mq.queue('jobs').consumeBatches(handler, { batchSize: 5 })
    await mq.topic('paid').subscribeBatches('audit', handler, { batchSize: 5 })
    return async (name) => {
      await arrivals.after(name, () => mq.queue('jobs').send(name))
      await arrivals.after(name, () => mq.topic('paid').publish(name))
    }
  }),
  ...using('requests', { covers: ['mq Queue.request'] }, async (mq) => {
    await mq.queue('jobs').consume((name) => name)
    return async (name, signal) => assert.equal(await mq.queue('jobs').request(name, { signal }), name)
  }),
  ...using(
    'dead letters',
    { covers: members('mq DeadLetterMethods', 'deadLetters replayDead dropDead') },
    async (mq) => {
      const jobs = mq.queue('jobs')
      await jobs.consume(ignore)
      return async (name) => {
        await mq.queue('jobs.dead').send(name)
        await jobs.deadLetters()
        await jobs.replayDead({ where: () => false })
        await jobs.dropDead()
      }
    },
  ),
  ...using('requests of new clients', {}, async (mq, url) => {
    await mq.queue('jobs').consume((name) => name)
    return async (name, signal) => {
      const client = connect(url)
      await client.ready({ signal })
      await client.queue('jobs').request(name)
      await client.close()
    }
  }),
  ...using(
    'consumers that pause and close',
    { covers: members('mq Consumer', 'pause resume') },
    (mq) => async (_name, signal) => {
      const consumer = await mq.queue('jobs').consume(ignore, { signal })
      await consumer.pause()
      await consumer.resume()
      await consumer.close()
    },
  ),
  ...using('pauses of one consumer', {}, async (mq) => {
    const consumer = await mq.queue('jobs').consume(ignore)
    return () => Promise.all([consumer.pause(), consumer.resume()])
  }),
  ...using(
    'new queues',
    { gate: ['steady'], covers: ['mq MqClient.queue', 'mq MqClient.channel', 'mq Channel.call'] },
    (mq) => async (name) => {
      await mq.queue(name).send(1)
      await deleteQueues(mq, name)
    },
  ),
  ...using('temporary subscriptions', {}, (mq) => async (name) => {
    const consumer = await mq.topic('paid').subscribe(name, ignore, { expiresMs: 60_000 })
    await consumer.close()
    await deleteQueues(mq, consumer.queue)
  }),
}
