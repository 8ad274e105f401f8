import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import {
  Bodies,
  connectionWindowBytes,
  decodeFrame,
  FRAGMENT_BYTES,
  frameCost,
  frameLength,
  IncomingStream,
  messageCost,
  OutgoingStream,
  type ReceivedMessage,
  ReceiveWindow,
  SendQueue,
  SendWindow,
  STREAM_COST_MAX,
  STREAM_WINDOW_BYTES,
} from '../../src/rpc/core/index.ts'

const violation = expect.objectContaining({ code: 'RPC_PROTOCOL_VIOLATION' })

describe('credit', () => {
  it('is counted alike by both sides, is never below 0, and always comes back', () => {
    const steps = fc.array(fc.record({ cost: fc.integer({ min: 1, max: 500 }), read: fc.boolean() }))
    fc.assert(
      fc.property(steps, (some) => {
        const sender = new SendWindow(1_000)
        const receiver = new ReceiveWindow(1_000)
        const unread: number[] = []
        const readAll = (): void => {
          for (const cost of unread.splice(0)) sender.grant(receiver.release(cost))
        }
        for (const { cost, read } of some) {
          // A reader that has read everything may withhold up to half a window of credit.
          if (cost > sender.available) readAll()
          sender.spend(cost)
          receiver.charge(cost)
          unread.push(cost)
          if (read) readAll()
          expect(sender.available).toBeGreaterThanOrEqual(0)
          expect(sender.available + receiver.outstanding).toBe(1_000)
        }
      }),
    )
  })

  it('is violated by a peer that exceeds it, or grants more than was spent', () => {
    const receiver = new ReceiveWindow(100)
    receiver.charge(100)
    expect(() => receiver.charge(1)).toThrow(violation)
    const sender = new SendWindow(100, 40)
    expect(() => sender.grant(61)).toThrow(violation)
    sender.grant(60)
    expect(sender.available).toBe(100)
  })
})

/** What is in the queue, written and read back. */
function written(queue: SendQueue): { callId: number; name: string; bytes: number; fragment: boolean }[] {
  const writer = new ByteWriter()
  while (queue.writeNext(writer));
  const bytes = writer.take()
  const frames: { callId: number; name: string; bytes: number; fragment: boolean }[] = []
  for (let at = 0; at < bytes.length; ) {
    const end = at + frameLength(bytes, at, bytes.length)
    const { callId, name, flags, fields } = decodeFrame(bytes, at, end)
    frames.push({
      callId,
      name,
      bytes: (Object.values(fields)[0] as Uint8Array).length,
      fragment: flags === 1,
    })
    at = end
  }
  return frames
}

describe('messages on their way out', () => {
  const message = (callId: number, bytes: number, type: 'DATA' | 'MORE' = 'MORE', sent = (): void => {}) => ({
    callId,
    type,
    bytes: new Uint8Array(bytes),
    sent,
  })

  it('take turns, one fragment each, so that a short one passes a long one', () => {
    const queue = new SendQueue(connectionWindowBytes(1_000_000))
    queue.add(message(1, FRAGMENT_BYTES * 3))
    queue.add(message(2, 10))
    queue.add(message(3, FRAGMENT_BYTES + 1, 'DATA'))
    expect(written(queue)).toEqual([
      { callId: 1, name: 'MORE', bytes: FRAGMENT_BYTES, fragment: true },
      { callId: 2, name: 'MORE', bytes: 10, fragment: false },
      { callId: 3, name: 'DATA', bytes: FRAGMENT_BYTES, fragment: true },
      { callId: 1, name: 'MORE', bytes: FRAGMENT_BYTES, fragment: true },
      { callId: 3, name: 'DATA', bytes: 1, fragment: false },
      { callId: 1, name: 'MORE', bytes: FRAGMENT_BYTES, fragment: false },
    ])
    expect(queue.empty).toBe(true)
  })

  it('of streams wait for credit of the connection, and requests and results do not', () => {
    const queue = new SendQueue(2_000)
    queue.add(message(1, 1_500, 'DATA'))
    expect(written(queue)).toHaveLength(1)
    queue.add(message(2, 1_500, 'DATA'))
    queue.add(message(3, 2_000))
    expect(written(queue).map(({ callId }) => callId)).toEqual([3])
    queue.grant(1_400)
    expect(written(queue).map(({ callId }) => callId)).toEqual([2])
    expect(queue.credit).toBe(2_000 - 2 * messageCost(1_500) + 1_400)
  })

  it('return their unused credit when they are dropped', () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 400_000 }),
        fc.nat(6),
        fc.constantFrom('DATA' as const, 'MORE' as const),
        (bytes, frames, type) => {
          const queue = new SendQueue(500_000)
          queue.add(message(7, bytes, type))
          const writer = new ByteWriter()
          let sent = 0
          for (let i = 0; i < frames; i++) {
            const before = writer.length
            if (queue.writeNext(writer)) sent += frameCost(writer.length - before - 10)
          }
          queue.drop(7)
          expect(queue.empty).toBe(true)
          expect(queue.credit).toBe(500_000 - (type === 'DATA' ? sent : 0))
          queue.add(message(8, 500_000))
          expect(written(queue).at(-1)).toMatchObject({ callId: 8, fragment: false })
        },
      ),
    )
  })
})

describe('the two sides of one stream', () => {
  it('agree on every frame, whatever the sizes, and never wait for each other when all is read', () => {
    const sizes = fc.array(fc.oneof(fc.nat(300), fc.nat(400_000)), { maxLength: 40 })
    fc.assert(
      fc.property(sizes, fc.infiniteStream(fc.boolean()), (some, reads) => {
        const queue = new SendQueue(connectionWindowBytes(1_000_000))
        const connection = new ReceiveWindow(connectionWindowBytes(1_000_000))
        const outgoing = new OutgoingStream(STREAM_WINDOW_BYTES)
        const incoming = new IncomingStream(1_000_000)
        const unread: ReceivedMessage[] = []
        const got: number[] = []
        const read = (): void => {
          for (const message of unread.splice(0)) {
            queue.grant(connection.release(message.cost))
            const held = outgoing.grant(incoming.taken(message))
            if (held !== undefined) send(held)
          }
        }
        const send = (bytes: Uint8Array): void => {
          queue.add({ callId: 1, type: 'DATA', bytes, sent: () => {} })
          for (const frame of written(queue)) {
            connection.charge(frameCost(frame.bytes))
            const message = incoming.receive(new Uint8Array(frame.bytes), frame.fragment)
            if (message === undefined) continue
            got.push(message.bytes.length)
            unread.push(message)
          }
        }
        for (const size of some) {
          const bytes = new Uint8Array(size)
          if (outgoing.offer(bytes)) send(bytes)
          else read()
          expect(outgoing.heldBytes).toBe(0)
          if (reads.next().value) read()
        }
        read()
        expect(got).toEqual(some)
        incoming.end()
      }),
      { numRuns: 60 },
    )
  })

  it.each<[string, (stream: IncomingStream) => void]>([
    ['a message after the end', (stream) => [stream.end(), stream.receive(new Uint8Array(1), false)]],
    ['two ends', (stream) => [stream.end(), stream.end()]],
    ['an end inside a message', (stream) => [stream.receive(new Uint8Array(1), true), stream.end()]],
    [
      'more than its credit',
      (stream) => Array.from({ length: 5 }, () => stream.receive(new Uint8Array(60_000), false)),
    ],
    [
      'a message longer than is taken, in fragments',
      (stream) => Array.from({ length: 30 }, () => stream.receive(new Uint8Array(40_000), true)),
    ],
    [
      'fragments of nothing without end',
      (stream) => [
        stream.receive(new Uint8Array(STREAM_COST_MAX), false),
        stream.receive(new Uint8Array(STREAM_COST_MAX), false),
        stream.receive(new Uint8Array(0), true),
      ],
    ],
  ])('treat %s as a violation', (_what, breakIt) => {
    expect(() => breakIt(new IncomingStream(1_000_000))).toThrow(violation)
  })
})

describe('requests and results that arrive in pieces', () => {
  it('are put together, several at a time', () => {
    const bodies = new Bodies(100, 1_000)
    bodies.begin(1, Uint8Array.of(1))
    bodies.begin(2, new Uint8Array(0))
    expect(bodies.add(1, Uint8Array.of(2), true)).toBe(undefined)
    expect(bodies.add(2, Uint8Array.of(9), false)).toEqual({ bytes: Uint8Array.of(9), compressed: false })
    expect(bodies.add(1, Uint8Array.of(3), false)?.bytes).toEqual(Uint8Array.of(1, 2, 3))
    expect(bodies.bytes).toBe(0)
    expect(bodies.empty).toBe(true)
  })

  it('are bounded each, and all together', () => {
    const bodies = new Bodies(100, 250)
    bodies.begin(1, new Uint8Array(100))
    expect(() => bodies.add(1, new Uint8Array(1), true)).toThrow(violation)
    bodies.begin(2, new Uint8Array(100))
    expect(() => bodies.begin(3, new Uint8Array(51))).toThrow(violation)
    bodies.drop(1)
    bodies.drop(1)
    expect(bodies.bytes).toBe(100)
    expect(() => bodies.add(9, new Uint8Array(1), false)).toThrow(violation)
  })
})
