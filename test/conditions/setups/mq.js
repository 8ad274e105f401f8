import assert from 'node:assert/strict'
import { connect } from 'fenbu/mq'
import { startServer } from 'fenbu/testing'
import { closing, given, uniqueName } from '../cell.js'

let broker

/** The cells of a process share the broker, so they need unique names. */
export async function brokerUrl() {
  broker ??= given.sharedServer ?? startServer({ only: ['mq'] })
  return (await broker).amqpUrl
}

export async function openMq() {
  return closing(connect(await brokerUrl()))
}

/** The methods that start a consumer, by their declarations. */
export const CONSUMERS = [
  'Queue.consume',
  'Queue.consumeBatches',
  'Topic.subscribe',
  'Topic.subscribeBatches',
]

/** Starts a consumer without retries. `sender` and `receiver` are the options of the two handles. */
export async function openConsumer(handler, { via = 'Queue.consume', sender, receiver, ...options } = {}) {
  const mq = await openMq()
  const name = uniqueName()
  const [kind, method] = via.split('.')
  const all = { retryDelaysMs: [], ...options }

  if (kind === 'Topic') {
    await mq.topic(name, receiver)[method]('audit', handler, all)
    return { mq, name, send: (...message) => mq.topic(name, sender).publish(...message) }
  }
  await mq.queue(name, receiver)[method](handler, all)
  return { mq, name, send: (...message) => mq.queue(name, sender).send(...message) }
}

/** Resolves with the body and the context of the next message of a queue. */
export function nextMessage(queue) {
  return new Promise((resolve, reject) => {
    queue.consume((body, context) => resolve({ body, context }), { onDead: reject }).catch(reject)
  })
}

/** Closes the client of a queue's consumer, and fails if a message is then left. */
export async function assertAcknowledged(queue, client) {
  await client.close()
  const channel = await (await openMq()).channel()
  assert.equal((await channel.call('queue.declare', { queue, passive: true })).messageCount, 0)
}
