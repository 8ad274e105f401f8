import { expect, it } from 'vitest'
import { sentMethods } from './sent-methods.ts'
import { virtualScene } from './virtual-scene.ts'

it.each([
  ['queue', (mq, delayMs) => mq.queue('q').send(1, { delayMs })],
  ['topic', (mq, delayMs) => mq.topic('t').publish(1, { delayMs })],
])('the delays of a %s declare each level once, together or in turn', async (_, send) => {
  const { client, run } = await virtualScene('levels')
  const mq = client()
  const sent = sentMethods()
  await run(Promise.all([4_000, 16_000, 8_000].map((delayMs) => send(mq, delayMs))))
  for (const delayMs of [32_000, 2_000]) await run(send(mq, delayMs))

  expect(sent('queue.bind', 'exchange.bind')).toHaveLength(2 * 6)
  expect(sent('queue.declare').filter(({ queue, passive }) => !passive && queue !== 'q')).toHaveLength(1 + 6)
})

it.each([
  ['queue.delete', { queue: 'q.delay.1s' }, 1_000],
  ['exchange.delete', { exchange: 'q.delay.1s' }, 5_000],
  ['queue.delete', { queue: 'q' }, 5_000],
])('a delay of a new length declares again after %s of %j', async (method, fields, delayMs) => {
  const { client, run, pause, collect } = await virtualScene('deleted')
  const mq = client()
  await run(mq.queue('q').send('before', { delayMs: 2_000 }))
  await run((await run(mq.channel())).call(method, fields))
  await run(mq.queue('q').send('after', { delayMs }))
  await pause(6_000)

  const seen = await collect(mq.queue('q'))
  await pause(500)
  expect(seen).toContain('after')
})
