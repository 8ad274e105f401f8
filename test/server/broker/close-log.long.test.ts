import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, it, onTestFinished } from 'vitest'
import { CLI } from '../../built-package.ts'
import { Client, socketTo, table } from './client.ts'

// In a process of its own, because the rate limit of the log counts the records of all brokers in a process.
it('fenbu server logs why it closed a channel or a connection, one line each and at a bounded rate', async () => {
  const data = await mkdtemp(join(tmpdir(), 'fenbu-close-log-'))
  const flags = ['--port', '0', '--data', data, '--log-format', 'json', '--amqp-max-channels', '100']
  const limit = ['--partial-frame-timeout', '200ms']
  const server = spawn(process.execPath, [CLI, 'server', ...flags, ...limit])
  const ended = once(server, 'close')
  onTestFinished(async () => {
    server.kill('SIGKILL')
    await ended
    await rm(data, { recursive: true })
  })
  const lines = []
  createInterface({ input: server.stderr }).on('line', (line) => lines.push(line))
  const records = (event) => lines.map((line) => JSON.parse(line)).filter((one) => one.event === event)
  const [ready] = await once(createInterface({ input: server.stdout }), 'line')
  const port = Number(/fenbu:\/\/\S+:(\d+)/.exec(ready)[1])

  const name = 'billing\n\u001b[2J%s'
  const client = await Client.open(port, { clientProperties: { connection_name: name } })
  const looping = await client.channel()
  const cycle = { 'x-message-ttl': 0, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'loop' }
  await looping.call('queue.declare', { queue: 'loop', arguments: table(cycle) })
  looping.publish('', 'loop', 'x')
  const channels = await Promise.all(Array.from({ length: 30 }, () => client.channel()))
  for (const channel of channels) channel.publish('no\nsuch', '', 'x')
  await Promise.allSettled(channels.map((channel) => channel.next('basic.ack')))

  await expect(looping.count('missing')).rejects.toMatchObject({ replyCode: 404 })
  await (await Client.open(port)).close()
  await expect(Client.open(port, { password: 'wrong' })).rejects.toMatchObject({ replyCode: 403 })
  await expect(Client.open(port, { channelMax: 101 })).rejects.toThrow('--amqp-max-channels')
  // This client sends no heartbeats.
  await Client.open(port, { heartbeatSeconds: 1 })
  await expect.poll(() => records('amqp.connection.closed').length).toBe(2)
  const stalled = await socketTo(port)
  await new Client(stalled).handshake({})
  stalled.write(Uint8Array.of(1, 0))
  await expect.poll(() => records('amqp.connection.closed').length).toBe(3)
  server.kill('SIGTERM')
  await ended

  expect(records('amqp.connection.closed')).toMatchObject([
    { code: 'MQ_NOT_ALLOWED', reason: expect.stringContaining('channel_max = 101') },
    { code: 'HOST_IDLE', user: 'guest', reason: expect.stringContaining('missed two heartbeats of 1 s') },
    {
      reason: expect.stringContaining(
        '200 ms (partialFrameTimeoutMs); the flag of that limit is --partial-frame-timeout',
      ),
    },
  ])
  expect(records('amqp.channel.closed')).toHaveLength(10)
  expect(records('amqp.channel.closed')[0]).toMatchObject({
    client: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
    name,
    user: 'guest',
    vhost: '/',
    channel: 2,
    code: 'MQ_NOT_FOUND',
    reason: "no exchange 'no\nsuch' in vhost '/'",
  })
  expect(records('amqp.check.failed')).toMatchObject([{ level: 'info', channel: 1 }])
  expect(records('amqp.message.dropped')).toMatchObject([{ vhost: '/', queue: 'loop', target: 'loop' }])
  expect(lines.join('')).not.toContain('\u001b')
})
