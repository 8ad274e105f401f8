// Limits and failures of one call must not affect the other calls of its connection.
import { once } from 'node:events'
import { connect, createServer as createHttp2Server } from 'node:http2'
import fc from 'fast-check'
import { expect, it, onTestFinished, vi } from 'vitest'
import { createDubboServer } from '../../src/dubbo/index.ts'
import { ClassicFrames, encodeClassic, textOf } from '../../src/dubbo/wire/classic.ts'
import { firstSeed } from '../effort.ts'
import { listening } from './recording.ts'
import { classicProvider, consumerOf, kept, result } from './stand-ins.ts'

const fastjson2 = (hex) => ({ flags: 23, body: Buffer.from(`00000000${hex}`, 'hex') })

it('grants an HTTP/2 connection window of 1 GiB on both sides', async () => {
  const server = kept(await createDubboServer())
  const session = connect(`http://127.0.0.1:${server.address.port}`)
  kept({ close: () => session.destroy() })
  await expect.poll(() => session.state.remoteWindowSize).toBe(2 ** 30)

  const peer = createHttp2Server()
  const { port } = kept(await listening(peer))
  const { client } = await consumerOf([`tri://127.0.0.1:${port}/demo.Stock`])
  const calling = client.invoke('demo.Stock', 'count').catch((error) => error.code)
  const [stream] = await once(peer, 'stream')
  await expect.poll(() => stream.session.state.remoteWindowSize).toBe(2 ** 30)
  stream.respond({ 'grpc-status': '12' }, { endStream: true })
  expect(await calling).toBe('RPC_NO_SUCH_METHOD')
})

it('fails only the dubbo:// call whose result or request is too large', async () => {
  let release: (value: unknown) => void
  const held = new Promise((resolve) => (release = resolve))
  const methods = []
  const port = await classicProvider(({ method }) => {
    methods.push(method)
    return method === 'held' ? held : result('x'.repeat(100_000))
  })
  const { client } = await consumerOf([`dubbo://127.0.0.1:${port}/demo.Stock?payload=1000`], {
    maxFrameBytes: 2048,
  })
  const stock = client.service('demo.Stock')
  const waiting = stock.held()
  await expect(stock.large()).rejects.toMatchObject({ code: 'RPC_PAYLOAD_TOO_LARGE', outcome: 'executed' })
  await expect(stock.store('x'.repeat(1_000))).rejects.toMatchObject({
    code: 'RPC_PAYLOAD_TOO_LARGE',
    outcome: 'not-executed',
  })
  release(result('done'))
  expect(await waiting).toBe('done')
  expect(methods).toEqual(['held', 'large'])
})

it('skips an oversized dubbo:// frame however the stream is split into chunks', () => {
  const frames = [5, 90, 5, 90, 90, 5].map((size, at) => encodeClassic(0, 20, BigInt(at), ['x'.repeat(size)]))
  const stream = Buffer.concat(frames)
  for (let size = 1; size <= stream.length; size++) {
    const [splitter, texts] = [new ClassicFrames(50), []]
    for (let at = 0; at < stream.length; at += size)
      for (const frame of splitter.push(stream.subarray(at, at + size)))
        texts.push(textOf(frame) ?? frame.bodyBytes)
    expect(texts).toEqual(['xxxxx', 93, 'xxxxx', 93, 93, 'xxxxx'])
  }
})

it.each([
  ['4a52', 'R'],
  ['7a06e994aee79b98', '键盘'],
  ['7c042e95d876', '键盘'],
  ['7d04952e76d8', '键盘'],
  [`793864${'61'.repeat(100)}`, 'a'.repeat(100)],
  [`79440bb8${'61'.repeat(3_000)}`, 'a'.repeat(3_000)],
  ['af', undefined],
])('reads the fastjson2 text %#', (hex, text) => {
  expect(textOf(fastjson2(hex))).toBe(text)
})

it('reads any bytes as a text or as none', () => {
  const frames = fc.record({ flags: fc.constantFrom(2, 23), body: fc.uint8Array() })
  const typed = fc.tuple(fc.integer({ min: 0x78, max: 0x7e }), fc.uint8Array())
  const strings = typed.map(([type, rest]) => fastjson2(Buffer.from([type, ...rest]).toString('hex')))
  fc.assert(
    fc.property(fc.oneof(frames, strings), (frame) => typeof (textOf(frame) ?? '') === 'string'),
    { seed: firstSeed, numRuns: 1_000 },
  )
})

it('shows a reason in fastjson2, and names a serialization that it cannot read', async () => {
  const port = await classicProvider(({ method }) => ({
    status: 70,
    ...fastjson2('4d676f6e65'),
    ...(method === 'kryo' && { flags: 8 }),
  }))
  const { client } = await consumerOf([`dubbo://127.0.0.1:${port}/demo.Stock`])
  await expect(client.invoke('demo.Stock', 'count')).rejects.toThrow('status 70: gone')
  await expect(client.invoke('demo.Stock', 'kryo')).rejects.toThrow('serialization 8')
})

it('sends each version on one port to its own path, with its own token', async () => {
  const port = await classicProvider(({ path, version, attachments }) =>
    result(`${path} ${version} ${attachments.token}`),
  )
  const { client } = await consumerOf([
    `dubbo://127.0.0.1:${port}/demo.Stock?version=1&token=one`,
    `dubbo://127.0.0.1:${port}/demo.Stock2?version=2&token=two`,
  ])
  const services = ['1', '2'].map((version) => client.service('demo.Stock', { version }))
  expect(await Promise.all(services.map((stock) => stock.which()))).toEqual([
    'demo.Stock 1 one',
    'demo.Stock2 2 two',
  ])
})

it('lists a provider whatever its parameters hold, and warns of one that it cannot call', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warnings.mockRestore())
  const { registry } = await consumerOf([
    `tri://127.0.0.1:1/demo.Stock?application=${'a'.repeat(2_000)}&note=two\nlines&zone=a\n`,
    'tri://127.0.0.1:2/demo.Stock?weight=-1&timestamp=now',
    'dubbo://127.0.0.1:3/demo.Stock?group=库存&weight=',
    'rest://127.0.0.1:4/demo.Stock?token=secret',
    'no-url?token=secret',
  ])
  expect((await registry.watch('demo.Stock').ready()).instances).toMatchObject([
    { port: 1, zone: 'a' },
    { port: 2, weight: 0, registeredMs: 0 },
    { port: 3, weight: 100, group: '库存' },
  ])
  const texts = warnings.mock.calls.map(([text]) => text).sort()
  expect(texts).toEqual([expect.stringMatching(/127\.0\.0\.1:4 .*rest:/), expect.stringContaining('no-url')])
  expect(texts.join()).not.toContain('secret')
})
