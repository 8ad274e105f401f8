import { once } from 'node:events'
import { createServer } from 'node:http'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { findQueue, measureQueue, Transfer } from '../../../src/mq/admin/index.ts'
import { Channel } from '../../../src/mq/connection/channel.ts'
import { connect } from '../../../src/mq/index.ts'
import { partitionOf } from '../../../src/mq/topology/partitions.ts'
import { startServer } from '../../../src/server/index.ts'
import { FaultProxy } from '../../../src/testing/index.ts'
import { trendOf } from '../../../src/tools/inspect/queues/index.ts'
import { refusedAddress } from '../../free-port.ts'
import { scriptedBroker } from '../../mq/scripted-broker.ts'
import { VirtualBroker } from '../../mq/virtual-broker.ts'
import { EXIT, fenbu } from './command-line.ts'
import { useMq } from './mq.ts'

async function startBroker() {
  const server = await startServer({ temporary: true, port: 0, only: ['mq'], managementPort: 0 })
  const url = `amqp://127.0.0.1:${server.port}`
  const mq = connect(url)
  onTestFinished(() => mq.close().then(() => server.close()))
  return { mq, server, run: (...args: string[]) => fenbu('mq', ...args, '--url', url) }
}

const readyIn = async (mq, queue) => (await measureQueue(mq, queue)).ready

describe('fenbu mq', () => {
  it('publishes to a queue, shows what there is, and empties it', async () => {
    const server = await startServer({ temporary: true, port: 0, only: ['mq'], managementPort: 0 })
    onTestFinished(() => server.close())
    await useMq(server)
  })

  it('runs the examples of publish and watch beside a consumer with default options', async () => {
    const { mq, run } = await startBroker()
    const { stdout: help } = await fenbu('mq', '--help')
    const received = []
    await mq.queue('orders').consume((body) => void received.push(body))

    const watched = /mq watch (\S+) (\S+)/.exec(help).slice(1)
    expect((await run('watch', ...watched, '--count', '1')).stdout).toContain('orders.dead\t0\t0')
    expect((await run('watch', 'typo.dead', '--count', '1')).stderr).toContain('MQ_NOT_FOUND')
    await run('publish', .../mq publish (\S+) '(.*)'/.exec(help).slice(1))
    await expect.poll(() => received).toEqual([{ item: 'HHKB键盘' }])
  })

  it('keeps the timeout of publish while the broker blocks publishers', async () => {
    const { server } = await startBroker()
    const proxy = await FaultProxy.open({ host: '127.0.0.1', port: server.port })
    onTestFinished(() => proxy.close())
    proxy.blockPublishers()

    const flags = ['--url', `amqp://127.0.0.1:${proxy.address.port}`, '--timeout-ms', '300']
    // On a slow machine, the same limit can end the command while it connects.
    await expect
      .poll(() => fenbu('mq', 'publish', 'orders', '1', ...flags))
      .toMatchObject({ exitCode: EXIT.FAILED, stderr: expect.stringContaining('MQ_UNCONFIRMED') })
  })

  it('derives rates and the time to empty from two measurements', () => {
    const first = { atMs: 0, ready: 1_000, published: 50, acknowledged: 0 }
    expect(trendOf(first, { atMs: 2_000, ready: 800, published: 150, acknowledged: 300 })).toEqual({
      changePerSecond: -100,
      inPerSecond: 50,
      outPerSecond: 150,
      emptyInSeconds: 8,
    })
    const restarted = { atMs: 1_000, ready: 1_001, published: 1, acknowledged: 0 }
    expect(trendOf(first, restarted)).toMatchObject({ inPerSecond: null, emptyInSeconds: null })
  })

  it('moves no faster than --rate, and shows a progress bar on a terminal', async () => {
    const server = await startServer({ temporary: true, port: 0, only: ['mq'] })
    const url = `amqp://127.0.0.1:${server.port}`
    const mq = connect(url)
    const { isTTY } = process.stderr
    onTestFinished(async () => {
      process.stderr.isTTY = isTTY
      await mq.close().then(() => server.close())
    })
    await Promise.all([0, 1, 2, 3].map((n) => mq.queue('old').send(n)))
    process.stderr.isTTY = true
    const startMs = performance.now()
    const { stdout, stderr } = await fenbu(
      'mq',
      'move',
      'old',
      'new',
      '--create',
      'classic',
      '--rate',
      '10',
      '--url',
      url,
    )
    expect(performance.now() - startMs).toBeGreaterThan(290)
    expect(stdout).toBe('4 message(s) moved\n')
    expect(stderr).toContain(`[${'#'.repeat(8)}${'-'.repeat(22)}] 1/4`)
  })

  it('keeps the order of a partition that it reads, and purges all partitions', async () => {
    const { mq, run } = await startBroker()
    const steps = mq.queue('步骤', { ordered: true, partitions: 2, arguments: { 'x-queue-type': 'quorum' } })
    for (const n of [1, 2, 3]) await steps.send(n, { key: '张三' })
    await steps.send(4, { key: '李四' })
    for (let reads = 0; reads < 3; reads++) expect((await run('get', '步骤.part.0')).stdout).toBe('1\n')
    expect(await run('get', '步骤')).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('"步骤.part.0" to "步骤.part.1"'),
    })
    expect((await run('purge', '步骤')).stdout).toBe('4\n')
  })

  it('prints the id and the error of each dead letter on one line, with --errors', async () => {
    const { mq, run } = await startBroker()
    const queue = mq.queue('jobs')
    await queue.send('job', { messageId: 'a' })
    await new Promise((onDead) => {
      void queue.consume(() => Promise.reject(new Error('网关\n\u001b[2J')), { retryDelaysMs: [], onDead })
    })
    await expect
      .poll(async () => (await run('get', 'jobs.dead', '--errors')).stdout)
      .toMatch(/^a\tError: 网关\P{Cc}+\t"job"\n$/u)

    await run('publish', 'jobs.dead', 'plain')
    expect((await run('get', 'jobs.dead', '--errors', '--count', '2')).stdout).toMatch(/\n-\t-\tplain\n$/)
  })

  const managementOf = (server) => ['--management', `http://guest:guest@127.0.0.1:${server.managementPort}`]

  it('moves nothing for --delete-source without --management or --force', async () => {
    const { mq, run } = await startBroker()
    await mq.queue('old').send(1)
    expect(await run('move', 'old', 'new', '--create', 'classic', '--delete-source')).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('add --management URL, or add --force'),
    })
    const dryRun = await run('move', 'old', 'new', '--create', 'classic', '--delete-source', '--dry-run')
    expect(dryRun.exitCode).toBe(EXIT.OK)
    expect(await readyIn(mq, 'old')).toBe(1)
  })

  it('deletes a source that delayed messages or retries wait for only with --force', async () => {
    const { mq, server, run } = await startBroker()
    const queue = mq.queue('old')
    await queue.send('later', { delayMs: 3_600_000 })
    await queue.send('fails')
    const consumer = await queue.consume(() => Promise.reject(new Error('no')), { retryDelaysMs: [60_000] })
    await expect.poll(() => mq.status.consumers[0]?.retried).toBe(1)
    await consumer.close()
    const move = ['move', 'old', 'new', '--create', 'quorum', '--delete-source']
    expect(await run(...move, ...managementOf(server))).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringContaining('2 delayed message(s) or retries'),
    })
    expect(await run(...move, '--force')).toMatchObject({ exitCode: EXIT.OK })
    expect((await run('get', 'old')).stderr).toContain('MQ_NOT_FOUND')
  })

  it.each([
    ['a postponed message', 'old.retry.2097152000'],
    ['a retry with a custom delay', 'old.retry.123456'],
  ])('does not delete a source that %s waits for', async (_, waiting) => {
    const { mq, server, run } = await startBroker()
    for (const queue of ['old', waiting, 'old.retry.1.retry.5']) await mq.queue(queue).send(1)
    const flags = managementOf(server)
    expect(await run('move', 'old', 'new', '--create', 'classic', '--delete-source', ...flags)).toMatchObject(
      {
        exitCode: EXIT.USAGE,
        stderr: expect.stringContaining('1 delayed message(s) or retries'),
      },
    )
    await run('purge', waiting)
    const { exitCode } = await run('move', 'old', 'new', '--create', 'classic', '--delete-source', ...flags)
    expect(exitCode).toBe(EXIT.OK)
  })

  it('does not delete a source for which a message was delayed during the move', async () => {
    const { mq, server, run } = await startBroker()
    await mq.queue('old').send(1)
    const transfer = Transfer.prototype.run
    const spy = vi.spyOn(Transfer.prototype, 'run').mockImplementation(function () {
      return transfer.call(this).then(() => mq.queue('old').send(2, { delayMs: 3_600_000 }))
    })
    onTestFinished(() => spy.mockRestore())
    expect(
      await run('move', 'old', 'new', '--create', 'classic', '--delete-source', ...managementOf(server)),
    ).toMatchObject({
      exitCode: EXIT.USAGE,
      stdout: '1 message(s) moved\n',
    })
    expect(await readyIn(mq, 'old')).toBe(0)
  })

  it.each([
    ["queue 'q.part.1' in vhost '/' process is stopped by supervisor", 'MQ_RESOURCE_ERROR'],
    ["home node 'a@b' of durable queue 'q.part.1' in vhost '/' is down or inaccessible", 'MQ_RESOURCE_ERROR'],
    ["queue 'q.part.1' in vhost '/' has crashed and failed to restart", 'MQ_RESOURCE_ERROR'],
    ["failed to perform operation on queue 'q.part.1' in vhost '/' due to timeout", 'MQ_RESOURCE_ERROR'],
    ["no queue 'q.part.1' in vhost '/'", ['q.part.0']],
  ])('tells an unavailable partition from an absent one: %s', async (text, expected) => {
    const broker = new VirtualBroker('unavailable')
    const refusal = { replyCode: 404, replyText: `NOT_FOUND - ${text}`, classId: 50, methodId: 10 }
    broker.listen(
      scriptedBroker({
        'queue.declare': (peer, channel, { fields: { queue } }) =>
          queue === 'q.part.1'
            ? peer.send(channel, 'channel.close', refusal)
            : peer.send(channel, 'queue.declare-ok', { queue, messageCount: 0, consumerCount: 0 }),
      }),
    )
    const client = broker.client()
    onTestFinished(() => broker.until(client.close()))
    const found = findQueue(client, 'q').then(
      ({ queues }) => queues,
      ({ code }) => code,
    )
    expect(await broker.until(found)).toEqual(expected)
  })

  it.each([
    ['a plain queue', {}],
    ['an ordered queue', { ordered: true, partitions: 1 }],
  ])('does not close its channel directly after many acknowledgements to %s', async (_, options) => {
    const { mq, run } = await startBroker()
    const queue = mq.queue('old', options)
    await Promise.all(Array.from({ length: 60 }, (_, n) => queue.send(n, options.ordered && { key: `${n}` })))
    const [send, call] = [vi.spyOn(Channel.prototype, 'send'), vi.spyOn(Channel.prototype, 'call')]
    onTestFinished(() => void vi.restoreAllMocks())
    expect((await run('move', 'old', 'new', '--create', 'classic')).stdout).toBe('60 message(s) moved\n')
    const timesOf = ({ mock }, name) => mock.invocationCallOrder.filter((_, at) => mock.calls[at][0] === name)
    const [acks, cancelled] = [timesOf(send, 'basic.ack'), timesOf(call, 'basic.cancel').at(-1) ?? 0]
    expect(acks).toHaveLength(60)
    expect(acks.filter((time) => time > cancelled).length).toBeLessThanOrEqual(16)
  })

  it('replays an event that was delayed to its subscription, not through the delay queue', async () => {
    const { mq, run } = await startBroker()
    const channel = await mq.channel()
    for (const queue of ['due:mailer', 'due:mailer.dead', 'due.delay.1s'])
      await channel.call('queue.declare', { queue, durable: true })
    const headers = new Map([
      ['x-death', [new Map(Object.entries({ queue: 'due.delay.1s', reason: 'expired' }))]],
    ])
    channel.publish({ exchange: '', routingKey: 'due:mailer.dead' }, Buffer.from('event'), { headers })
    await expect.poll(() => readyIn(mq, 'due:mailer.dead')).toBe(1)
    expect((await run('replay', 'due:mailer')).stdout).toBe('1 message(s) replayed\n')
    expect([await readyIn(mq, 'due:mailer'), await readyIn(mq, 'due.delay.1s')]).toEqual([1, 0])
  })

  it('replays a dead letter into the partition of its key, not the one that it names', async () => {
    const { mq, run } = await startBroker()
    await mq.queue('q', { ordered: true, partitions: 4, keepExpired: true }).send(0, { key: 'k' })
    const own = partitionOf('k', 4)
    const channel = await mq.channel()
    for (const stale of [(own + 1) % 4, 7]) {
      const death = new Map(Object.entries({ queue: `q.part.${stale}`, reason: 'expired' }))
      const headers = new Map(Object.entries({ 'x-death': [death], 'fenbu-key': 'k' }))
      channel.publish({ exchange: '', routingKey: 'q.dead' }, Buffer.from('1'), { headers })
    }
    await expect.poll(() => readyIn(mq, 'q.dead')).toBe(2)
    expect((await run('replay', 'q')).stdout).toBe('2 message(s) replayed\n')
    expect(await readyIn(mq, `q.part.${own}`)).toBe(3)
  })

  it('refuses to move a queue onto itself under another address or name, but moves it to another broker', async () => {
    const [{ mq, server, run }, other] = [await startBroker(), await startBroker()]
    await mq.queue('q', { ordered: true, partitions: 1 }).send(1, { key: 'k' })
    for (const args of [
      ['q', 'q', '--to-url', `amqp://guest:guest@127.0.0.1:${server.port}/%2F`],
      ['q', 'q.part.0'],
      ['q.part.0', 'q'],
    ])
      expect((await run('move', ...args)).stderr).toContain('is both source and target')
    const toOther = ['--create', 'classic', '--to-url', `amqp://127.0.0.1:${other.server.port}`]
    expect(await run('move', 'q', 'q', ...toOther)).toMatchObject({
      stdout: '1 message(s) moved\n',
      stderr: '',
    })
  })

  it('replays past a dead letter whose copy fits into no frame, but keeps the later ones of its key', async () => {
    const { mq, run } = await startBroker()
    const channel = await mq.channel()
    for (const queue of ['q', 'q.dead']) await channel.call('queue.declare', { queue, durable: true })
    for (const [body, headers] of Object.entries({
      full: { 'fenbu-key': 'k', large: 'x'.repeat(131_015) },
      later: { 'fenbu-key': 'k' },
      other: { 'fenbu-key': 'other' },
      // It fits only without its routing key.
      compacted: { 'fenbu-routing-key': 'q', large: 'x'.repeat(131_005) },
    }))
      channel.publish({ exchange: '', routingKey: 'q.dead' }, Buffer.from(body), {
        headers: new Map(Object.entries(headers)),
      })
    await expect.poll(() => readyIn(mq, 'q.dead')).toBe(4)
    expect(await run('replay', 'q')).toMatchObject({
      exitCode: EXIT.FAILED,
      stdout: '2 message(s) replayed, 2 skipped\n',
      stderr: expect.stringContaining('MQ_BODY_INVALID'),
    })
    expect((await run('get', 'q', '--count', '4')).stdout).toBe('other\ncompacted\n')
    expect((await run('get', 'q.dead', '--count', '4')).stdout).toBe('full\nlater\n')
  })

  it('leaves messages that arrive in a later partition during a transfer', async () => {
    const { mq } = await startBroker()
    const steps = mq.queue('steps', { ordered: true, partitions: 2 })
    const fill = () => Promise.all(['张三', '李四'].map((key) => steps.send(1, { key })))
    await fill()
    await mq.queue('new').send(0)
    const transfer = new Transfer({
      source: mq,
      target: mq,
      from: await findQueue(mq, 'steps'),
      copyOf: ({ properties }) => fill().then(() => ({ queue: 'new', properties })),
      limit: Number.POSITIVE_INFINITY,
      rate: Number.POSITIVE_INFINITY,
      partitionPrefetch: 64,
      timeoutMs: 60_000,
      onProgress() {},
    })
    await transfer.run()
    expect(transfer.transferred).toBe(2)
  })

  it.each(['SIGINT', 'SIGTERM'])('ends a move on %s without a duplicate', async (signal) => {
    const { mq, run } = await startBroker()
    await Promise.all([1, 2, 3].map((n) => mq.queue('old').send(n)))
    const others = process.listeners(signal)
    const { publish } = Channel.prototype
    const spy = vi.spyOn(Channel.prototype, 'publish').mockImplementation(function (...args) {
      publish.apply(this, args)
      for (const listener of process.listeners(signal)) if (!others.includes(listener)) listener(signal)
    })
    onTestFinished(() => spy.mockRestore())
    expect(await run('move', 'old', 'new', '--create', 'classic')).toMatchObject({
      exitCode: EXIT.FAILED,
      stdout: '1 message(s) moved\n',
      stderr: expect.stringContaining('CLI_INTERRUPTED'),
    })
    expect([await readyIn(mq, 'old'), await readyIn(mq, 'new')]).toEqual([2, 1])
    expect(process.listeners(signal)).toEqual(others)
  })

  it('replays nothing for a queue that has never had a dead letter', async () => {
    const { mq, run } = await startBroker()
    await mq.queue('work').send(1)
    expect(await run('replay', 'work')).toMatchObject({
      exitCode: EXIT.OK,
      stdout: '0 message(s) replayed\n',
    })
    expect((await run('replay', 'wrok')).stderr).toContain('MQ_NOT_FOUND')
  })

  it.each([
    ['<html>', 'end', '60000', 'the response is not JSON'],
    ['[', 'write', '200', 'needs a higher --timeout-ms'],
  ])('explains the management response %s', async (body, method, timeoutMs, advice) => {
    const server = createServer((_request, response) => response[method](body)).listen(0, '127.0.0.1')
    onTestFinished(() => server.close().closeAllConnections())
    await once(server, 'listening')
    const url = `http://127.0.0.1:${server.address().port}`
    expect((await fenbu('mq', 'queues', '--url', url, '--timeout-ms', timeoutMs)).stderr).toContain(advice)
  })

  it('says what to do where there is no management API', async () => {
    const { exitCode, stderr } = await fenbu('mq', 'queues', '--url', `http://${await refusedAddress()}`)
    expect(exitCode).toBe(EXIT.FAILED)
    expect(stderr).toContain('rabbitmq-plugins enable rabbitmq_management')
    expect(await fenbu('mq', 'queues', '--url', 'rabbit')).toMatchObject({ exitCode: EXIT.USAGE })
  })
})
