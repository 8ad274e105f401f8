// A request that a provider cannot have run is `not-executed`, and no other request is.
import { once } from 'node:events'
import { constants, createServer as createHttp2Server } from 'node:http2'
import { createServer } from 'node:net'
import { expect, it } from 'vitest'
import { createDubboClient } from '../../src/dubbo/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { listening } from './recording.ts'
import { consumerOf, kept } from './stand-ins.ts'

const { NGHTTP2_NO_ERROR, NGHTTP2_INTERNAL_ERROR, NGHTTP2_REFUSED_STREAM } = constants
const outcomeOf = (call) => call.catch(({ outcome }) => outcome)

/** A service whose only provider hands its streams to `onStream`. */
async function tripleService(onStream, settings = {}) {
  const peer = createHttp2Server({ settings })
  peer.on('stream', (stream) => onStream(stream.on('error', () => {})))
  const { port } = kept(await listening(peer))
  const registry = kept(await openRegistry(`static:demo.Stock=127.0.0.1:${port}`))
  const client = kept(createDubboClient({ registry, timeoutMs: 60_000 }))
  return client.service('demo.Stock', { version: '*', retries: 0 })
}

it.each([NGHTTP2_NO_ERROR, NGHTTP2_INTERNAL_ERROR, NGHTTP2_REFUSED_STREAM])(
  'divides the streams at the last id of a GOAWAY with the code %i',
  async (code) => {
    const streams = []
    const stock = await tripleService((stream) => {
      if (streams.push(stream) < 2) return
      stream.session.goaway(code, 1)
      setImmediate(() => streams[0].session?.destroy())
    })
    expect(await Promise.all([stock.take(), stock.take()].map(outcomeOf))).toEqual([
      'unknown',
      'not-executed',
    ])
  },
)

it('believes REFUSED_STREAM only before a response has begun', async () => {
  const refusing = await tripleService((stream) => stream.close(NGHTTP2_REFUSED_STREAM))
  expect(await outcomeOf(refusing.take())).toBe('not-executed')
  const answering = await tripleService((stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true })
    stream.write('x', () => stream.close(NGHTTP2_REFUSED_STREAM))
  })
  expect(await outcomeOf(answering.take())).toBe('unknown')
})

it.each([
  [500, 'thread pool is full'],
  [NGHTTP2_INTERNAL_ERROR, 'reset the stream with code 2'],
])('names a reset with the code %i', async (code, text) => {
  const stock = await tripleService((stream) => stream.close(code))
  await expect(stock.take()).rejects.toMatchObject({
    outcome: 'unknown',
    message: expect.stringContaining(text),
  })
})

it("keeps back a request above the provider's limit on streams, so that a new connection can take it", async () => {
  const streams = []
  const stock = await tripleService((stream) => streams.push(stream), { maxConcurrentStreams: 1 })
  const [lost, waiting] = [stock.take(), stock.take()].map(outcomeOf)
  await expect.poll(() => streams).toHaveLength(1)
  streams[0].session.destroy(new Error('crash'))
  expect(await lost).toBe('unknown')

  await expect.poll(() => streams).toHaveLength(2)
  streams[1].respond({ 'grpc-status': '12' }, { endStream: true })
  expect(await waiting).toBe('not-executed')
})

it('sends a request that was kept back when a stream is cancelled', async () => {
  const abort = new AbortController()
  const stock = await tripleService(
    (stream) =>
      abort.signal.aborted ? stream.respond({ 'grpc-status': '12' }, { endStream: true }) : abort.abort(),
    { maxConcurrentStreams: 1 },
  )
  const cancelled = outcomeOf(stock.with({ signal: abort.signal }).take())

  // Node's server may still count the cancelled stream, and then resets the next one. Both answers show that it was sent.
  await expect(stock.take()).rejects.toThrow(/gRPC status 12|reset the stream with code 11/)
  await cancelled
})

it('does not count a request as sent that waits behind others for a dubbo:// provider that reads nothing', async () => {
  const peer = createServer({ pauseOnConnect: true })
  const { port } = kept(await listening(peer))
  const { client } = await consumerOf([`dubbo://127.0.0.1:${port}/demo.Stock`], { maxFrameBytes: 16_000_000 })
  const stock = client.service('demo.Stock', { retries: 0 })
  const outcomes = [stock.store(new Uint8Array(15_000_000)), stock.store('x')].map(outcomeOf)
  const [socket] = await once(peer, 'connection')
  await once(socket, 'readable')
  peer.close()
  socket.destroy()
  expect(await Promise.all(outcomes)).toEqual(['unknown', 'not-executed'])
})
