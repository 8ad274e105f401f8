import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, type MessageContext } from '../../src/mq/index.ts'
import { ByteReader, ByteWriter } from '../../src/platform/bytes/index.ts'
import { readTable, withWireTypes, writeTable } from '../../src/protocols/amqp/field-table.ts'
import { startEmbeddedBroker } from '../server/broker/embedded-broker.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import type { ClientScene } from './client-behaviour/scene.ts'

const range = (length: number): number[] => Array.from({ length }, (_, at) => at)

/** The contract of `fenbu mq watch`, `replay` and `move`. */
export function describeBacklogTools(name: string, scene: ClientScene): void {
  const { open, fresh, count, take } = scene
  const mq = (...args: string[]) => fenbu('mq', ...args, '--url', `amqp://127.0.0.1:${scene.broker.port}`)
  const json = async (...args: string[]) => {
    const { exitCode, stdout, stderr } = await mq(...args, '--json')
    expect(exitCode, stderr).toBe(EXIT.OK)
    return JSON.parse(stdout)
  }

  describe(`${name}: fenbu mq replay`, () => {
    it.each([{}, { ordered: true, replicated: true, partitions: 2 }])(
      'returns the selected dead letters of %j, whether they failed or expired',
      async (options) => {
        const queue = open().queue<string>(fresh(), { ...options, keepExpired: true })
        const key = 'ordered' in options ? { key: 'k' } : {}
        await queue.send('late', { ...key, expiresMs: 1 })
        await expect.poll(() => count(`${queue.name}.dead`)).toBe(1)
        const seen: unknown[] = []
        let isBroken = true
        const handle = (body: string, { attempt, redelivered, routingKey }: MessageContext) => {
          if (isBroken) throw new Error(`no ${body}`)
          seen.push([body, attempt, redelivered, routingKey.startsWith(queue.name)])
        }
        const consumer = await queue.consume(handle, { retryDelaysMs: [], onDead() {} })
        for (const body of ['a', 'b']) await queue.send(body, key)
        await expect.poll(() => count(`${queue.name}.dead`)).toBe(3)
        isBroken = false
        expect(await json('replay', queue.name, '--reason', 'failed', '--dry-run')).toEqual({
          replayed: 2,
          skipped: 1,
          dryRun: true,
        })
        await expect.poll(() => count(`${queue.name}.dead`)).toBe(3)
        expect(await json('replay', queue.name, '--error', 'no b')).toMatchObject({ replayed: 1, skipped: 2 })
        await expect.poll(() => count(`${queue.name}.dead`)).toBe(2)
        // A message that has been prefetched is flagged, and must not be taken for a duplicate of its failed attempt.
        await consumer.pause()
        expect(await json('replay', `${queue.name}.dead`, '--reason', 'expired')).toMatchObject({
          replayed: 1,
        })
        await expect.poll(() => count(`${queue.name}.dead`)).toBe(1)
        expect(await json('replay', queue.name)).toMatchObject({ replayed: 1 })
        await consumer.resume()
        await expect.poll(() => seen).toEqual(['b', 'late', 'a'].map((body) => [body, 1, true, true]))
      },
    )

    it("returns an event to its own subscription only, with the topic's routing key", async () => {
      const topic = open().topic<number>(fresh())
      const seen: string[] = []
      const late = await topic.subscribe(
        'late',
        (_, { routingKey }) => void seen.push(`late ${routingKey}`),
        { keepExpired: true },
      )
      const other = await topic.subscribe('other', () => {})
      await Promise.all([late.pause(), other.pause()])
      await topic.publish(1, { expiresMs: 1 })
      await expect
        .poll(async () => [await count(`${late.queue}.dead`), await count(other.queue)])
        .toEqual([1, 0])
      await json('replay', late.queue)
      await late.resume()
      await expect.poll(() => seen).toEqual([`late ${topic.name}`])
      expect(await count(other.queue)).toBe(0)
    })
  })

  describe(`${name}: fenbu mq move`, () => {
    const filled = async (length: number, options = {}) => {
      const queue = open().queue<number>(fresh(), options)
      const send = (n: number) =>
        queue.send(n, { headers: { third: n % 3 }, ...('ordered' in options && { key: `${n % 5}` }) })
      await Promise.all(range(length).map(send))
      return queue
    }

    it('turns a classic queue into a replicated one of the same name', async () => {
      const { name: queue } = await filled(20)
      await json('move', queue, `${queue}.old`, '--create', 'quorum', '--delete-source', '--force')
      expect(await json('move', `${queue}.old`, queue, '--create', 'quorum')).toMatchObject({ moved: 20 })
      expect(await take(open().queue(queue, { replicated: true }), 20)).toEqual(range(20))
    })

    it.each([false, true])(
      'spreads the selected messages over queues, and leaves the others in order (replicated: %s)',
      async (replicated) => {
        const queue = await filled(45, { replicated })
        const targets = [fresh(), fresh()]
        // The rate also limits the window, so that the skipped messages exceed it.
        const flags = ['--create', 'classic', '--header', 'third=0', '--rate', '20', '--limit', '10']
        expect(await json('move', queue.name, ...targets, ...flags)).toEqual({
          moved: 10,
          skipped: 18,
          dryRun: false,
        })
        expect(await take(open().queue(targets[0]!), 5)).toEqual([0, 6, 12, 18, 24])
        expect(await take(open().queue(targets[1]!), 5)).toEqual([3, 9, 15, 21, 27])
        await expect.poll(() => count(queue.name)).toBe(35)
        expect(await take(queue, 35, { prefetch: 50 })).toEqual(range(45).filter((n) => n % 3 > 0 || n > 27))
      },
    )

    // A filter makes the command replace its consumer, here more than ten times. A limit makes it stop among deliveries.
    it.each([
      ['--header third=0', 7_500, (n) => n % 3 === 0],
      ['--header third=0 --limit 400', 2_000, (n) => n % 3 === 0 && n < 1_200],
      ['--limit 1200', 2_000, (n) => n < 1_200],
    ])('keeps the order of a long quorum queue and of its copies with %s', async (flags, length, isMoved) => {
      const [from, to] = [await filled(length, { replicated: true }), fresh()]
      const [moved, left] = [range(length).filter(isMoved), range(length).filter((n) => !isMoved(n))]
      await json('move', from.name, to, '--create', 'classic', ...flags.split(' '))
      expect(await take(open().queue(to), moved.length, { prefetch: 500 })).toEqual(moved)
      await expect.poll(() => count(from.name)).toBe(left.length)
      expect(await take(from, left.length, { prefetch: 500 })).toEqual(left)
    })

    it('keeps messages that arrive during the move behind the skipped ones', async () => {
      const from = await filled(90, { replicated: true })
      let [next, isMoving] = [90, true]
      const send = async () => {
        while (isMoving && next < 450) await from.send(next++)
      }
      const moving = json('move', from.name, fresh(), '--create', 'classic', '--header', 'third=0')
      await Promise.all([moving.finally(() => (isMoving = false)), send(), send()])
      const left = range(next).filter((n) => n % 3 > 0 || n >= 90)
      await expect.poll(() => count(from.name)).toBe(left.length)
      expect(await take(from, left.length, { prefetch: 500 })).toEqual(left)
    })

    it('repartitions an ordered queue onto another broker', async () => {
      const other = await startEmbeddedBroker()
      const otherUrl = `amqp://127.0.0.1:${other.port}`
      const client = connect(otherUrl)
      onTestFinished(() => client.close().then(other.stop))
      const from = await filled(200, { ordered: true, partitions: 2, replicated: true })
      const seen = range(5).map((): number[] => [])
      await client
        .queue<number>('steps', { ordered: true })
        .consume((n, { key }) => void seen[Number(key)]!.push(n))
      expect(await json('move', from.name, 'steps', '--to-url', otherUrl, '--dry-run')).toMatchObject({
        moved: 200,
      })
      expect(await json('move', from.name, 'steps', '--to-url', otherUrl)).toMatchObject({ moved: 200 })
      await expect.poll(() => seen).toEqual(range(5).map((key) => range(200).filter((n) => n % 5 === key)))
    })

    it('keeps what a full or missing target does not take', async () => {
      const [from, to] = [await filled(10), await filled(1, { maxLength: 4 })]
      expect(await mq('move', from.name, fresh())).toMatchObject({
        exitCode: EXIT.FAILED,
        stderr: expect.stringContaining('MQ_NOT_FOUND'),
      })
      expect(await mq('move', from.name, from.name)).toMatchObject({ exitCode: EXIT.USAGE })
      const full = await mq('move', from.name, to.name)
      expect(full).toMatchObject({
        exitCode: EXIT.FAILED,
        stdout: '3 message(s) moved\n',
        stderr: expect.stringContaining('MQ_NOT_TAKEN'),
      })
      expect(await take(from, 7)).toEqual(range(10).slice(3))
    })

    const ONE_PARTITION = { ordered: true, partitions: 1, replicated: true }
    /** Receives `length` messages and returns them, as a consumer that is stopped with a full prefetch window does. */
    const returnFirst = async (queue: string, length: number) => {
      let received = 0
      const channel = await open().channel({ message: () => void received++ })
      await channel.call('basic.qos', { prefetchCount: length })
      await channel.call('basic.consume', { queue })
      await expect.poll(() => received).toBe(length)
      await channel.close()
      await settled(queue)
    }
    /** RabbitMQ removes the consumer of a closed channel asynchronously. */
    const settled = async (queue: string) => {
      const channel = await open().channel()
      await expect
        .poll(() => channel.call('queue.declare', { queue, passive: true }))
        .toSatisfy(({ consumerCount, messageCount }) => consumerCount === 0 && messageCount > 0)
    }
    const sendKeyed = (queue: string, bodies: readonly unknown[], options = ONE_PARTITION) => {
      const handle = open().queue(queue, options)
      return Promise.all(bodies.map((body) => handle.send(body, { key: 'k' })))
    }

    it.each([
      [64, 3, []],
      [20, 3, ['--prefetch', '6']],
      [21, 6, ['--prefetch', '5']],
    ])(
      'keeps the order of a key with %i returned messages and --limit %i %j',
      async (returned, limit, flags) => {
        const [from, to] = [fresh(), fresh()]
        await sendKeyed(from, range(returned + 6))
        await returnFirst(`${from}.part.0`, returned)
        await json('move', from, to, '--create', 'classic', '--limit', `${limit}`, ...flags)
        await settled(`${from}.part.0`)
        expect(await take(open().queue(to), limit)).toEqual(range(limit))
        expect(await take(open().queue(from, ONE_PARTITION), returned + 6 - limit)).toEqual(
          range(returned + 6).slice(limit),
        )
      },
    )

    it('copies no message of a key after one that the target has refused', async () => {
      const from = fresh()
      const to = open().queue(fresh(), {
        arguments: { 'x-max-length-bytes': 100, 'x-overflow': 'reject-publish' },
      })
      await to.send('first')
      const bodies = [0, 'x'.repeat(200), ...range(10)]
      await sendKeyed(from, bodies)
      await returnFirst(`${from}.part.0`, 9)
      expect(await mq('move', from, to.name, '--prefetch', '4')).toMatchObject({
        stdout: '1 message(s) moved\n',
        stderr: expect.stringContaining('MQ_NOT_TAKEN'),
      })
      await settled(`${from}.part.0`)
      expect(await take(open().queue(from, ONE_PARTITION), 11)).toEqual(bodies.slice(1))
    })

    it.each([{}, { 'x-delivery-limit': 5 }])(
      'keeps the order of a key that stays in a plain quorum queue with %j',
      async (args) => {
        const [from, to] = [fresh(), fresh()]
        const spill = open().queue(fresh(), { replicated: true, arguments: args })
        await spill.send('first')
        await sendKeyed(from, range(12))
        await json('move', from, spill.name)
        await returnFirst(spill.name, 9)
        // The rate limits the window, so that the command stops among the returned messages.
        await json(
          'move',
          spill.name,
          to,
          '--create',
          'classic',
          '--contains',
          '1',
          '--limit',
          '1',
          '--rate',
          '4',
        )
        await expect.poll(() => count(spill.name)).toBe(12)
        expect(await take(spill, 12, { prefetch: 20 })).toEqual(['first', 0, ...range(12).slice(2)])
      },
    )

    it.each([
      [{}, [40, 1, 12]],
      [{ 'x-delivery-limit': 5 }, [2, 2]],
    ])(
      'is followed by fenbu mq get, which keeps the order of a key in a quorum queue with %j',
      async (args, counts) => {
        const client = open()
        const [from, dead] = [fresh(), client.queue(fresh(), { replicated: true, arguments: args })]
        const length = counts[0] + 4
        await dead.send(0)
        const isRabbitMq3 = client.status.broker!.startsWith('RabbitMQ 3.')
        await sendKeyed(from, range(length).slice(1))
        await json('move', from, dead.name)
        for (const read of counts) {
          const { stdout, stderr } = await mq('get', dead.name, '--count', `${read + 1}`)
          expect(stdout, stderr).toBe(`${range(read + 1).join('\n')}\n`)
          await expect.poll(() => count(dead.name)).toBe(length)
          // RabbitMQ 3 has no way to return several messages in order.
          expect(stderr.includes('may be out of order'), stderr).toBe(isRabbitMq3)
          if (isRabbitMq3) return
        }
        expect(await take(dead, length, { prefetch: length })).toEqual(range(length))
      },
    )

    it('keeps the AMQP type of each header through a move, a retry, a dead letter and a replay', async () => {
      const fields = ['b\x01', 's\0\x02', 'I\0\0\0\x03', 'f?\0\0\0', 'd@\0\0\0\0\0\0\0', 'D\x02\0\0\x07\xcf']
        .concat('S\0\0\0\x01\xff', 'A\0\0\0\x02b\x01', 'F\0\0\0\x04\x01nb\x01')
        .map((value, at) => `\x02h${at}${value}`)
      const encoded = Buffer.from(
        `\0\0\0${String.fromCharCode(fields.join('').length)}${fields.join('')}`,
        'latin1',
      )
      const [client, from, to] = [open(), fresh(), fresh()]
      const channel = await client.channel()
      await channel.call('queue.declare', { queue: from, durable: true })
      const headers = withWireTypes(readTable(new ByteReader(encoded)))
      channel.publish({ exchange: '', routingKey: from }, Buffer.from('1'), { headers })
      await expect.poll(() => count(from)).toBe(1)
      await json('move', from, to, '--create', 'classic')
      const fail = () => Promise.reject(new Error('no'))
      const consumer = await client.queue(to).consume(fail, { retryDelaysMs: [1], onDead() {} })
      await expect.poll(() => client.status.consumers[0]?.dead).toBe(1)
      await consumer.close()
      expect(await json('replay', to)).toMatchObject({ replayed: 1 })
      const writer = new ByteWriter()
      writeTable(writer, withWireTypes((await channel.get(to))!.properties.headers!))
      for (const field of fields) expect(Buffer.from(writer.view()).toString('latin1')).toContain(field)
    })

    it('drops nothing at the delivery limit, however often it skips a message', async () => {
      const from = await filled(2, { replicated: true, arguments: { 'x-delivery-limit': 2 } })
      for (const _ of range(5)) {
        await json('move', from.name, fresh(), '--create', 'classic', '--type', 'none', '--dry-run')
        await expect.poll(() => count(from.name)).toBe(2)
      }
      expect(await take(from, 2)).toEqual([0, 1])
    })
  })

  it(`${name}: fenbu mq watch adds up the partitions of an ordered queue`, async () => {
    const queue = open().queue(fresh(), { ordered: true, partitions: 2 })
    for (const key of 'abcdef') await queue.send(1, { key })
    expect(await mq('watch', queue.name, '--count', '2', '--interval-ms', '10')).toMatchObject({
      stdout: `QUEUE\tREADY\tCONSUMERS\tCHANGE/S\tEMPTY IN\n${queue.name}\t6\t0\t-\t-\n${queue.name}\t6\t0\t0\t-\n`,
    })
  })
}
