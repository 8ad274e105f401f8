import { createHash, createSecretKey } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import { jsonCodec } from '../../src/mq/messages/codec.ts'
import { jsonOf } from '../../src/outbox/writing/json.ts'
import { PREFACE } from '../../src/rpc/core/index.ts'
import { defineError } from '../../src/rpc/index.ts'
import { digestOf } from '../../src/rpc/server/deduplication/stored-answer.ts'
import { decode, encode } from './coded.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'
import { HELLO, RawClient } from './raw-client.ts'

class Money {
  readonly #cents = 500
  get cents() {
    return this.#cents
  }
}

class Counter {
  readonly #count = 1
  read() {
    return this.#count
  }
}

const OPAQUE = Object.entries({
  'an instance with a private field and a getter': () => new Money(),
  'an instance with a private field and a method': () => new Counter(),
  'an iterator of a Map': () => new Map([['a', 1]]).values(),
  'an iterator of an array': () => [1].values(),
  'an iterable literal': () => ({ [Symbol.iterator]: () => [1].values() }),
  'an object with only symbol keys': () => ({ [Symbol.for('gt')]: 5 }),
  'inherited properties': () => Object.create({ a: 1 }),
  URLSearchParams: () => new URLSearchParams('a=1'),
  Headers: () => new Headers({ a: '1' }),
  'a Blob': () => new Blob(['abc']),
  'a KeyObject': () => createSecretKey(Buffer.alloc(16)),
  'an iterator from toJSON()': () => ({ toJSON: () => [1].values() }),
})

class Entity {
  id = 1
  readonly #secret = 2
  get secret() {
    return this.#secret
  }
}

class Decimal {
  readonly #text = '1.50'
  toJSON() {
    return this.#text
  }
}

class EmptyDto {}

const PLAIN = [
  new Entity(),
  new Decimal(),
  new EmptyDto(),
  {},
  Object.create(null),
  runInNewContext('({})'),
  '{}',
]
const AS_DATA = [{ id: 1 }, '1.50', {}, {}, {}, {}, '{}']

describe.each(['messagepack', 'json'] as const)('%s', (codec) => {
  it.each(OPAQUE)('refuses %s', (_what, make) => {
    expect(() => encode(codec, [{ nested: make() }])).toThrow(
      expect.objectContaining({ code: 'RPC_VALUE_UNENCODABLE' }),
    )
  })

  it('names the class that it refuses', () => {
    expect(() => encode(codec, new Money())).toThrow('Money')
  })

  it('carries entities, decimals and empty objects as plain data', () => {
    expect(decode(codec, encode(codec, PLAIN))).toStrictEqual(AS_DATA)
  })

  it('carries 50,000 small rows with nested objects', () => {
    const rows = Array.from({ length: 50_000 }, (_, id) => ({ id, a: [], b: {}, c: [[]], d: [] }))
    expect(isDeepStrictEqual(decode(codec, encode(codec, rows)), rows)).toBe(true)
  })
})

describe.each([
  ['a queue body', (value) => new TextDecoder().decode(jsonCodec.encode(value))],
  ['an outbox event', (value) => jsonOf('run', 'event', value, 'paid')],
])('%s', (_what, write) => {
  it.each([...OPAQUE, ['a Map', () => new Map([[1, 2]])], ['a Set', () => new Set([1])]])(
    'is refused if it holds %s',
    (_name, make) => expect(() => write({ nested: make() })).toThrow('at "nested" would lose its content'),
  )

  it('may hold entities, decimals and empty objects', () => {
    expect(JSON.parse(write(PLAIN))).toStrictEqual(AS_DATA)
  })
})

const BYTES = [0, 3, 100_000].flatMap((length) => [Buffer.alloc(length, 7), new Uint8Array(length).fill(7)])
const Failed = defineError('FAILED', { outcome: 'not-executed' })

async function echoService(inProcess = false) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { onHandlerFailure: () => {} })
  const received = []
  await server.provide('values', {
    echo: (value) => value,
    keep: (value) => void received.push(value),
    buffer: () => Buffer.from('hi'),
    async *relay(items) {
      yield* items
    },
    callBack: (value, callback) => callback(value),
    fail(details) {
      throw Object.assign(Failed('failed'), { data: details ?? new Money() })
    },
    money: () => new Money(),
    async *moneyStream() {
      yield new Money()
    },
    moneyToCallback: (callback) => callback(new Money()),
  })
  const client = callFrom(registry, inProcess ? { server } : {})
  return { server, registry, client, received, values: client.service('values') }
}

describe.each([
  ['over a socket', false],
  ['in process', true],
])('%s', (_how, inProcess) => {
  it('a Buffer stays a Buffer and a Uint8Array a Uint8Array on every path', async () => {
    const { client, values } = await echoService(inProcess)
    const small = BYTES.slice(0, 4)
    expect(isDeepStrictEqual(await values.echo(BYTES), BYTES)).toBe(true)
    expect(await values.callBack(small, (value) => value)).toStrictEqual(small)
    expect((await values.fail(small).catch((error) => error)).details).toStrictEqual(small)
    const relayed = []
    const upload = (async function* () {
      yield* small
    })()
    for await (const item of values.relay(upload)) relayed.push(item)
    expect(relayed).toStrictEqual(small)
    for (let attempt = 0; attempt < 2; attempt++)
      expect(await client.invoke('values', 'echo', [small], { idempotencyKey: 'k' })).toStrictEqual(small)
  })

  it('an object with private state is refused on every path', async () => {
    const { values } = await echoService(inProcess)
    const refusal = { message: expect.stringContaining('Money') }
    await expect(values.echo(new Money())).rejects.toMatchObject({ ...refusal, outcome: 'not-executed' })
    await expect(values.money()).rejects.toMatchObject({ ...refusal, outcome: 'executed' })
    await expect(values.moneyStream()[Symbol.asyncIterator]().next()).rejects.toMatchObject(refusal)
    await expect(values.moneyToCallback(() => {})).rejects.toMatchObject(refusal)
    await expect(values.callBack(1, () => new Money())).rejects.toMatchObject(refusal)
    await expect(values.fail()).rejects.toMatchObject({ ...refusal, code: 'FAILED', details: undefined })
  })
})

it('a client without the buffers feature is refused before it can make a call', async () => {
  const { server } = await echoService()
  const raw = await RawClient.connect(server.address)
  raw.peer.send(PREFACE)
  raw.send('HELLO', 0, { ...HELLO, features: 0 })
  expect((await raw.frame('GOAWAY')).fields.message).toMatch(/RPC_CODEC_MISMATCH.*buffers feature/)
})

it('the digest for an idempotency key takes a Buffer as plain binary', () => {
  const encoded = Uint8Array.of(0x91, 0xc4, 2, 0x68, 0x69)
  expect(digestOf([Buffer.from('hi')])).toBe(createHash('sha256').update(encoded).digest('hex'))
})
