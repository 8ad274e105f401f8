import { EventEmitter } from 'node:events'
import { expect, it, onTestFinished } from 'vitest'
import { RedisSubscriber } from '../../../src/platform/engines/redis/subscriber.ts'

it.each(['resolve', 'reject'])(
  'a new connection gets no further SUBSCRIBE until its first one has ended (%s)',
  async (ending) => {
    const sent = []
    const first = {}
    const firstReply = new Promise((resolve, reject) => Object.assign(first, { resolve, reject }))
    const client = Object.assign(new EventEmitter(), {
      subscribe: (channel) => (sent.push(channel) === 1 ? firstReply : Promise.resolve()),
      unsubscribe: async () => {},
      disconnect() {},
    })
    const subscriber = new RedisSubscriber(
      () => client,
      (connection, command) => command(connection.client()),
    )
    onTestFinished(() => subscriber.close())

    const added = Promise.allSettled(['a', 'b', 'c'].map((channel) => subscriber.add(channel, () => {})))
    await new Promise(setImmediate)
    expect(sent).toEqual(['a'])

    first[ending](new Error('NOPERM'))
    const [, ...later] = await added
    expect(sent).toEqual(['a', 'b', 'c'])
    expect(later.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled'])
  },
)
