import { expect, test } from 'vitest'
import {
  below,
  chance,
  type PipeOptions,
  seededRandom,
  VirtualNetwork,
  VirtualTime,
} from '../../sim/simulator/index.ts'
import type { ByteStream } from '../../src/platform/base/index.ts'

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

interface End {
  readonly stream: ByteStream
  readonly pieces: number[]
  readonly bytes: number[]
  readonly events: string[]
}

function watched(stream: ByteStream): End {
  const end: End = { stream, pieces: [], bytes: [], events: [] }
  stream.allowHalfOpen = true
  stream.on('data', (chunk) => {
    end.pieces.push(chunk.length)
    end.bytes.push(...chunk)
  })
  stream.on('error', () => end.events.push('error'))
  stream.on('end', () => end.events.push('end'))
  stream.on('close', () => end.events.push('close'))
  return end
}

/** Both ends of a connection, and the time that it runs in. */
async function connected(seed: number, nature: Partial<PipeOptions> = {}) {
  const time = new VirtualTime()
  const network = new VirtualNetwork(time, seededRandom(seed), {
    nature: () => ({ delayMsMax: 3, capacityBytes: 100, splitting: 0.5, ...nature }),
  })
  let server: End | undefined
  network.listen('here', 1, (stream) => {
    server = watched(stream)
  })
  const client = watched(network.connect({ host: 'here', port: 1 }))
  await time.run(settle, 10)
  return { time, link: network.links[0]!, client, server: server! }
}

test('written bytes arrive complete and in order, in chunks that differ from the writes', async () => {
  for (let seed = 0; seed < 50; seed++) {
    const { time, client, server } = await connected(seed)
    const random = seededRandom(`writes-${seed}`)
    const written: number[] = []
    for (let i = 0; i < 20; i++) {
      const bytes = new Uint8Array(below(random, 300)).map(() => below(random, 256))
      written.push(...bytes)
      await new Promise<void>((resolve) => {
        client.stream.write(bytes, resolve)
        if (chance(random, 0.5)) void time.run(settle, 1_000)
        else void time.run(settle, 5).then(() => time.run(settle, 1_000))
      })
    }
    await time.run(settle, 1_000)
    expect(server.bytes, `seed ${seed}`).toEqual(written)
    expect(new Set(server.pieces).size).toBeGreaterThan(3)
  }
})

test('a writer whose peer does not read is held up, and goes on when it reads', async () => {
  const { time, client, server } = await connected(1)
  server.stream.pause()
  let taken = false
  client.stream.write(new Uint8Array(250), () => {
    taken = true
  })
  await time.run(settle, 1_000)
  expect([taken, client.stream.writableLength, server.bytes.length]).toEqual([false, 150, 0])
  server.stream.resume()
  await time.run(settle, 1_000)
  expect([taken, client.stream.writableLength, server.bytes.length]).toEqual([true, 0, 250])
})

test('an end comes behind the last byte, and both ends close when both have ended', async () => {
  const { time, client, server } = await connected(2)
  client.stream.write(new Uint8Array(300), () => {})
  client.stream.end()
  await time.run(settle, 1_000)
  expect(server.bytes).toHaveLength(300)
  expect([client.events, server.events]).toEqual([[], ['end']])
  server.stream.end()
  await time.run(settle, 1_000)
  expect([client.events, server.events]).toEqual([
    ['end', 'close'],
    ['end', 'close'],
  ])
})

test('closing with unread bytes resets the connection, and a reset reaches both ends', async () => {
  const { time, client, server } = await connected(3)
  server.stream.pause()
  client.stream.write(new Uint8Array(50), () => {})
  await time.run(settle, 1_000)
  server.stream.destroy()
  await time.run(settle, 1_000)
  expect([client.events, server.events]).toEqual([['error', 'close'], ['close']])
  const other = await connected(4)
  other.link.reset()
  await other.time.run(settle, 1_000)
  expect([other.client.events, other.server.events]).toEqual([
    ['error', 'close'],
    ['error', 'close'],
  ])
})

test('a blocked link notifies neither end, and delivers its data when resumed', async () => {
  const { time, link, client, server } = await connected(5)
  link.swallow()
  client.stream.write(new Uint8Array(10), () => {})
  await time.run(settle, 1_000)
  expect([server.bytes.length, client.events, server.events]).toEqual([0, [], []])
  link.resume()
  await time.run(settle, 1_000)
  expect(server.bytes).toHaveLength(10)
})

test('bytes that were kept instead of copied are gone', async () => {
  const { time, client, server } = await connected(6, { splitting: 0 })
  let kept: Uint8Array | undefined
  server.stream.on('data', (chunk) => {
    kept = chunk
  })
  client.stream.write(Uint8Array.of(1, 2, 3), () => {})
  await time.run(settle, 1_000)
  expect(server.bytes).toEqual([1, 2, 3])
  expect([...kept!]).not.toEqual([1, 2, 3])
})
