import { Command } from 'commander'
import { expect, it } from 'vitest'
import { brokerOptionsOf } from '../../src/cli/broker-options.ts'
import { withServerFlags } from '../../src/cli/server-flags.ts'
import { BROKER_DEFAULTS } from '../../src/mq/core/index.ts'
import { LIMIT_FLAGS } from '../../src/mq/core/limit-settings.ts'
import { MemoryBroker } from './memory-broker.ts'

const optionsOf = (...args) =>
  brokerOptionsOf(withServerFlags(new Command('server')).parse(args, { from: 'user' }).opts())

async function times(count, action) {
  for (let at = 0; at < count; at++) await action(at)
}

/** For each limit, a low value and a client that exceeds it. */
const EXCESSES = {
  maxMessageBytes: ['1KiB', ({ channel }) => channel.publish('', 'q', 'x'.repeat(1_025))],
  maxObjects: ['16', ({ channel }) => times(17, (at) => channel.call('queue.declare', { queue: `q${at}` }))],
  maxClientObjects: ['16', ({ channel }) => times(17, () => channel.call('basic.consume', { queue: 'q' }))],
  maxChannels: ['2', ({ client }) => times(2, () => client.channel())],
  maxUnacknowledged: [
    '1000',
    async ({ channel }) => {
      await channel.call('basic.consume', { queue: 'q' })
      await times(600, () => channel.publish('', 'q', 'x'))
    },
  ],
  consumerTimeoutMs: [
    '2s',
    async ({ channel, broker }) => {
      channel.publish('', 'q', 'x')
      await channel.get('q', false)
      broker.pass(2_000)
    },
  ],
}

async function errorOf(options, exceed) {
  const broker = new MemoryBroker(options)
  const client = await broker.connect()
  const channel = await client.channel()
  await channel.call('queue.declare', { queue: 'q' })
  try {
    await exceed({ broker, client, channel })
    await channel.call('basic.qos')
    return undefined
  } catch (error) {
    return error.message
  }
}

it.each(Object.entries(LIMIT_FLAGS))(
  'the error at the limit %s names %s, which sets it',
  async (option, flag) => {
    const [low, exceed] = EXCESSES[option]
    expect(Object.keys(optionsOf(flag, low))).toEqual([option])
    expect(await errorOf(optionsOf(flag, low), exceed)).toContain(`${option} or ${flag}`)
    expect(await errorOf(optionsOf(), exceed)).toBeUndefined()
  },
)

it('every maximum and timeout of the broker has a flag', () => {
  const limits = Object.keys(BROKER_DEFAULTS).filter((name) => /^max|Timeout/.test(name))
  expect(Object.keys(LIMIT_FLAGS).sort()).toEqual(limits.sort())
})

it('the consumer timeout and heartbeats can be turned off', () => {
  expect(optionsOf('--amqp-consumer-timeout', '0', '--amqp-heartbeat-seconds', '0')).toEqual({
    consumerTimeoutMs: 0,
    heartbeatSeconds: 0,
  })
})
