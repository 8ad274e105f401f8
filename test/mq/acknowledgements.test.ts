import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../sim/simulator/index.ts'
import { Acknowledgements } from '../../src/mq/consuming/acknowledgements.ts'
import { encodeBody, jsonCodec } from '../../src/mq/messages/codec.ts'
import { UnconfirmedMessages } from '../../src/mq/publishing/unconfirmed-messages.ts'
import { MemoryBroker } from '../server/broker/memory-broker.ts'
import { type Script, scriptedBroker } from './scripted-broker.ts'
import { VirtualBroker } from './virtual-broker.ts'

describe('a consumer', () => {
  /** Delivers five messages at once, and records how the client settles them. */
  function fixture() {
    const broker = new VirtualBroker('acknowledgements')
    const settled: string[] = []
    const record: Script['basic.ack'] = (_peer, _channel, { name, fields }) => {
      const { deliveryTag, multiple } = fields as { deliveryTag: number; multiple: boolean }
      settled.push(`${name} ${multiple ? 'up to ' : ''}${deliveryTag}`)
    }
    const script: Script = {
      'basic.ack': record,
      'basic.nack': record,
      'basic.consume': (peer, channel) => {
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
        broker.server.time.after(10, () => {
          for (const deliveryTag of [1, 2, 3, 4, 5])
            peer.deliver(channel, { deliveryTag, messageId: `${deliveryTag}` })
        })
      },
    }
    broker.listen(scriptedBroker(script))
    return { broker, settled, queue: broker.client().queue('q') }
  }

  it('acknowledges the messages of one tick with one frame', async () => {
    const { broker, settled, queue } = fixture()
    await broker.until(queue.consume(() => {}, { concurrency: 5 }))
    await broker.until(broker.pause(100))
    expect(settled).toEqual(['basic.ack up to 5'])
  })

  it('never acknowledges a message whose handler is still running together with later ones', async () => {
    const { broker, settled, queue } = fixture()
    await broker.until(
      queue.consume((_, { messageId }) => messageId === '3' && broker.pause(50), { concurrency: 5 }),
    )
    await broker.until(broker.pause(100))
    expect(settled).toEqual(['basic.ack up to 2', 'basic.ack 4', 'basic.ack 5', 'basic.ack 3'])
  })

  it('does not hold acknowledgements back while handlers keep the event loop busy', async () => {
    const frames: [number, boolean][] = []
    let [nowMs, flushes] = [0, 0]
    const channel = {
      isOpen: true,
      acknowledge: (tag: number, multiple: boolean) => frames.push([tag, multiple]),
    }
    const clock = { monotonicMs: () => nowMs++ * 5, wallMs: () => 0 }
    const acknowledgements = new Acknowledgements(
      channel as never,
      { flush: () => flushes++ } as never,
      clock,
    )
    for (let tag = 1; tag <= 20; tag++) acknowledgements.ack(acknowledgements.delivered(tag))
    expect([frames, flushes]).toEqual([[[16, true]], 1])
    await new Promise(setImmediate)
    expect(frames.at(-1)).toEqual([20, true])
  })

  it('starts no further handler once one has closed it, although their messages arrived together', async () => {
    const { broker, queue } = fixture()
    const started: unknown[] = []
    const handler = (_, { messageId }) => {
      started.push(messageId)
      if (messageId === '3') void consumer.close()
    }
    const consumer = await broker.until(queue.consume(handler, { concurrency: 5 }))
    await broker.until(broker.pause(100))
    expect(started).toEqual(['1', '2', '3'])
  })

  it('sends its acknowledgements before it requeues and closes', async () => {
    const { broker, settled, queue } = fixture()
    const consumer = await broker.until(
      queue.consume((_, { messageId }) => void (messageId === '3' && consumer.close()), { prefetch: 5 }),
    )
    await broker.until(broker.pause(100))
    expect(settled).toEqual(['basic.ack up to 2', 'basic.nack 4', 'basic.nack 5', 'basic.ack 3'])
  })
})

describe("the broker's log", () => {
  const DELAY_MS = 10

  async function acknowledged() {
    const broker = new MemoryBroker({}, undefined, undefined, DELAY_MS)
    const channel = await (await broker.connect()).channel()
    await channel.call('queue.declare', { queue: 'q', durable: true })
    channel.publish('', 'q', 'first', { deliveryMode: 2 })
    await channel.get('q', false)
    const before = broker.log.entries.length
    channel.send('basic.ack', { deliveryTag: 1 })
    const afterCrash = async () => (await (await broker.restart().connect()).channel()).count('q')
    return { broker, channel, afterCrash, newEntries: () => broker.log.entries.length - before }
  }

  it('gets an acknowledgement in the entry of the next publish', async () => {
    const { channel, afterCrash, newEntries } = await acknowledged()
    channel.publish('', 'q', 'second', { deliveryMode: 2 })
    expect(newEntries()).toBe(1)
    expect(await afterCrash()).toBe(1)
  })

  it('gets a lone acknowledgement after the delay', async () => {
    const { broker, afterCrash, newEntries } = await acknowledged()
    broker.pass(DELAY_MS - 1)
    expect(newEntries()).toBe(0)
    broker.pass(1)
    expect(await afterCrash()).toBe(0)
  })

  it('gets it at once when the channel closes', async () => {
    const { channel, afterCrash } = await acknowledged()
    await channel.call('channel.close')
    expect(await afterCrash()).toBe(0)
  })
})

it('JSON bodies of all sizes stay intact while they wait for their confirms', () => {
  const values = Array.from({ length: 200 }, (_, at) => `${at}${'a分😀'.repeat(at * 4)}`)
  const bodies = values.map((value) => encodeBody(jsonCodec, value))
  expect(bodies.map((body) => jsonCodec.decode(body))).toEqual(values)
})

it('a publisher matches single and multiple confirms in any order with its messages', () => {
  const random = seededRandom('confirms')
  const [sent, model] = [new UnconfirmedMessages(), new Set<number>()]
  const tagsOf = (messages: Iterable<unknown>) => [...messages].map((one) => (one as { tag: number }).tag)
  for (let tag = 1; tag <= 1_000; tag++) {
    sent.add({ tag, cost: 1 } as never)
    model.add(tag)
    const [confirmed, multiple] = [Math.max(1, tag - (random.uint32() % 20)), random.uint32() % 100 === 0]
    const expected = [...model].filter((one) => one === confirmed || (multiple && one < confirmed))
    for (const one of expected) model.delete(one)
    expect(tagsOf(sent.take(confirmed, multiple))).toEqual(expected)
    expect([sent.size, sent.bytes, ...tagsOf(sent)]).toEqual([model.size, model.size, ...model])
  }
})
