import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'fenbu/mq'
import { ignore, NAME, onEach } from '../setups.js'

/** The heartbeats would end the connection only after two minutes. */
const openMq = (url, drainTimeoutMs = 2_000) => connect(`${url}?heartbeat=60`, { drainTimeoutMs })

const consuming = (options, sendOptions) => async (url) => {
  const mq = openMq(url)
  const queue = mq.queue(NAME, options)
  await queue.consume(ignore)
  return { handle: mq, use: () => queue.send(1, sendOptions) }
}

const partOfClient = (covers, openPart) => ({
  covers,
  conditions: ['idle'],
  async open(url) {
    const mq = openMq(url)
    return { handle: await openPart(mq), beneath: [mq] }
  },
})

export const rows = {
  ...onEach(['amqp'], 'a client', {
    covers: ['mq MqClient.close', 'mq MqClient.stopConsuming'],
    open: consuming(),
  }),
  ...onEach(['amqp'], 'a client of an ordered queue', {
    open: consuming({ ordered: true, partitions: 2 }, { key: 'a' }),
  }),
  ...onEach(
    ['amqp'],
    'a consumer',
    partOfClient(['mq Consumer.close'], (mq) => mq.queue(NAME).consume(ignore)),
  ),
  ...onEach(
    ['amqp'],
    'a channel',
    partOfClient(['mq Channel.close'], (mq) => mq.channel()),
  ),
  ...onEach(['amqp'], 'a client with a request', {
    conditions: ['idle'],
    async open(url) {
      const mq = openMq(url)
      await mq.queue(NAME).consume(ignore)
      return { handle: mq, use: () => mq.queue(NAME).request(1, { timeoutMs: 2_000 }).catch(ignore) }
    },
  }),
  ...onEach(['amqp'], 'a handler that outlasts the deadline', {
    conditions: ['idle', 'slow'],
    waitsMs: 8_000,
    async open(url) {
      const mq = openMq(url, 30_000)
      let hasFinished = false
      await mq.queue(NAME).send(1)
      await new Promise((resolve) => {
        void mq.queue(NAME).consume(async (_body, { signal }) => {
          resolve()
          hasFinished = await sleep(8_000, true, { signal })
        })
      })

      const close = () => mq.close().then(() => assert.ok(hasFinished))
      async function verify(direct) {
        const other = openMq(direct)
        const declared = await (await other.channel()).call('queue.declare', { queue: NAME, passive: true })
        await other.close()
        assert.equal(declared.messageCount, 0)
      }
      return { handle: { close }, verify }
    },
  }),
}
