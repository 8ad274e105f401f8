import { readFileSync } from 'node:fs'
import { Command } from 'commander'
import { describe, expect, it, onTestFinished } from 'vitest'
import { globSync } from '../../../scripts/glob.js'
import { connect } from '../../../src/mq/index.ts'
import { CONNECTION_DEFAULTS, HOST_ERRORS } from '../../../src/platform/host/index.ts'
import { MQ_ERRORS, PROTOCOL_HEADER } from '../../../src/protocols/amqp/index.ts'
import { CONNECTION_FLAGS } from '../../../src/server/broker/close-log.ts'
import { BROKER_DEFAULTS } from '../../../src/server/broker/core/index.ts'
import { LIMIT_FLAGS } from '../../../src/server/broker/core/limit-settings.ts'
import { CLUSTER_ERRORS } from '../../../src/server/cluster/index.ts'
import { SERVER_ERRORS } from '../../../src/server/errors.ts'
import { startServer } from '../../../src/server/index.ts'
import { STORAGE_ERRORS } from '../../../src/server/storage/errors.ts'
import { brokerOptionsOf, connectionLimitsOf } from '../../../src/tools/cli/server/broker-options.ts'
import { withServerFlags } from '../../../src/tools/cli/server/server-flags.ts'
import { logged } from '../logged.ts'
import { Client, socketTo } from './client.ts'
import { MemoryBroker } from './memory-broker.ts'

const command = () => withServerFlags(new Command('server'))
const flagsOf = (args) => command().parse(args, { from: 'user' }).opts()
const optionsOf = (...args) => brokerOptionsOf(flagsOf(args))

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

describe('the limits of a connection', () => {
  const MESSAGE_BYTES = 12 * 2 ** 20
  /** The start of a method frame of 4 KiB on channel 0. */
  const PARTIAL_FRAME = Buffer.from([1, 0, 0, 0, 0, 16, 0, 0, 10])

  async function start(...args) {
    const flags = flagsOf(args)
    const options = { mq: brokerOptionsOf(flags), connection: connectionLimitsOf(flags) }
    const server = await startServer({ temporary: true, port: 0, only: ['mq'], ...options })
    onTestFinished(() => server.close())
    return server.port
  }

  async function open(port) {
    const socket = await socketTo(port)
    onTestFinished(() => socket.destroy())
    return socket
  }

  async function omitHandshake(port) {
    const socket = await open(port)
    socket.write(PROTOCOL_HEADER)
  }

  async function stallFrame(port) {
    const socket = await open(port)
    await new Client(socket).handshake({})
    socket.write(PARTIAL_FRAME)
  }

  async function publish(socket, bytes) {
    const client = new Client(socket)
    await client.handshake({})
    const channel = await client.channel()
    await channel.call('queue.declare', { queue: 'q' })
    channel.publish('', 'q', Buffer.alloc(bytes))
    await channel.call('basic.qos')
    return channel
  }

  /** Asks for a message that is larger than the buffers of the kernel, and does not read it. */
  async function readNothing(port) {
    const socket = await open(port)
    const channel = await publish(socket, MESSAGE_BYTES)
    socket.pause()
    channel.send('basic.get', { queue: 'q' })
  }

  const excesses = {
    handshakeTimeoutMs: ['1s', omitHandshake],
    partialFrameTimeoutMs: ['50ms', stallFrame],
    receiveBudget: ['1', stallFrame],
    unsentTimeoutMs: ['100ms', readNothing],
    maxUnsentBytes: ['1MiB', readNothing],
    sendBudget: ['1MiB', readNothing],
  }

  it.each(Object.entries(CONNECTION_FLAGS))(
    'the log names %s and %s, which sets it',
    async (option, flag) => {
      const [low, exceed] = excesses[option]
      const records = logged('amqp.connection.closed')
      await exceed(await start(flag, low))
      await expect
        .poll(() => records)
        .toMatchObject([{ reason: expect.stringMatching(`${option}.* ${flag}$`) }])
    },
  )

  it('each have a flag, unless AMQP negotiates them or they close no connection', () => {
    const others = ['maxFrameBytes', 'idleTimeoutMs', 'pauseReadingBytes']
    expect([...Object.keys(CONNECTION_FLAGS), ...others].sort()).toEqual(
      Object.keys(CONNECTION_DEFAULTS).sort(),
    )
  })

  it('let a consumer receive the largest message that the broker accepts', async () => {
    const bytes = CONNECTION_DEFAULTS.maxUnsentBytes + MESSAGE_BYTES
    const port = await start('--amqp-max-message-bytes', `${bytes}`)
    await publish(await open(port), bytes)

    // The raw client is too slow to receive that much.
    const mq = connect(`amqp://127.0.0.1:${port}`)
    onTestFinished(() => mq.close())
    const channel = await mq.channel()
    expect((await channel.get('q', { noAck: true })).body.length).toBe(bytes)
  })
})

describe('advice to raise a limit', () => {
  const RAISE = /\b(raise|increase) /i
  const known = command().options.map(({ long }) => long)
  const flagsIn = (text) => text.match(/(?<!NODE_OPTIONS=)--[a-z][a-z-]+/g) ?? []

  it('names a flag of fenbu server in each error of its components, unless it is for users of the library', () => {
    const tables = { ...HOST_ERRORS, ...STORAGE_ERRORS, ...CLUSTER_ERRORS, ...SERVER_ERRORS, ...MQ_ERRORS }
    const advice = Object.entries(tables).filter(([, { remedy }]) => RAISE.test(remedy))
    const withoutFlag = advice.filter(([, { remedy }]) => !/--[a-z]|If you .* yourself/.test(remedy))

    // The first is an error of clients, and the second one of tests. The message of the third names the flag.
    expect(withoutFlag.map(([code]) => code)).toEqual([
      'HOST_CONNECT_TIMEOUT',
      'SERVER_NOT_SETTLED',
      'MQ_RESOURCE_ERROR',
    ])
    expect(known).toEqual(expect.arrayContaining(advice.flatMap(([, { remedy }]) => flagsIn(remedy))))
  })

  it('names a flag in each message of the broker, and so does each message with the name of a limit', () => {
    const limits = new RegExp(`[ (](${Object.keys(LIMIT_FLAGS).join('|')})[ )]`)
    const files = ['src/server/broker/core', 'src/server/broker'].flatMap((folder) =>
      globSync(folder, (path) => path.endsWith('.ts') && !path.endsWith('errors.ts')),
    )
    const texts = files
      .flatMap((path) => readFileSync(path, 'utf8').split('\n'))
      .filter((line) => !/^\s*(\/\/|\/?\*)/.test(line))
      .flatMap((line) => line.match(/`.*`|'.*'/) ?? [])
    const advice = texts.filter((text) => RAISE.test(text) || limits.test(text))

    expect(advice.filter((text) => !/--[a-z]|\$\{setting/.test(text))).toEqual([
      expect.stringContaining('raise its open-file limit'),
    ])
    expect(known).toEqual(expect.arrayContaining(advice.flatMap(flagsIn)))
  })
})
