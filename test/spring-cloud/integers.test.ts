// 64-bit integers at the entry points that other languages use.
import { createServer } from 'node:http'
import { deflateSync, gzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { connect } from '../../src/mq/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { createRpcClient, createRpcServer, defineError, defineService } from '../../src/rpc/index.ts'
import { createSpringClient } from '../../src/spring-cloud/index.ts'
import { listening } from '../dubbo/recording.ts'
import { channelAt, startManaged } from '../server/admin/api.ts'
import { fenbu } from '../tools/cli/command-line.ts'

const ID = 1234567890123456789n
/** Also the digits that JavaScript prints for 2 ** 60. */
const AMBIGUOUS = 1152921504606847000n
const JAVA = { 'user-agent': 'Java/17.0.12' }
const UnknownId = defineError('SHOP_UNKNOWN_ID', { data: z.object({ id: z.bigint() }) })
const shown = (value) => `${typeof value} ${value}`

let [server, java, registry, client, url] = []
beforeAll(async () => {
  server = await createRpcServer({ http: { port: 0 } })
  await server.provide('any', {
    show: (...values) => values.map(shown),
    mixed: () => [AMBIGUOUS, 2 ** 60],
    number: () => 2 ** 60,
    async *ids() {
      yield ID
    },
  })
  const methods = {
    long: { input: [z.coerce.bigint()], output: z.bigint() },
    double: { input: [z.number()], output: z.number() },
    find: { input: [z.bigint()], output: z.string(), errors: [UnknownId] },
  }
  await server.provide(defineService('typed', { methods }), {
    long: (id) => id,
    double: (value) => value,
    find(id) {
      throw UnknownId('no such id', { id })
    },
  })
  java = await listening(createServer((_, response) => response.end(`[${ID},${AMBIGUOUS},7]`)))
  url = `static:http=127.0.0.1:${server.httpAddress.port};java=127.0.0.1:${java.port};any=127.0.0.1:${server.address.port}`
  registry = await openRegistry(url)
  client = createSpringClient({ registry, timeoutMs: 60_000 })
})
afterAll(async () => {
  for (const resource of [client, registry, java, server]) await resource.close()
})

const post = (path, body, headers = {}) =>
  client
    .service('http')
    .fetch(path, { method: 'POST', body, headers: { 'content-type': 'application/json', ...headers } })

it('reads a body that Feign has compressed or only marked as compressed, up to maxBodyBytes', async () => {
  const answer = async (body) => {
    const response = await post('/any/show', body, { ...JAVA, 'content-encoding': 'gzip, deflate' })
    return [response.status, await response.json()]
  }
  const text = `[${ID}]`
  for (const body of [gzipSync(text), deflateSync(text), text, gzipSync(text.padEnd(2 ** 20))])
    expect(await answer(body)).toEqual([200, [`bigint ${ID}`]])
  expect(await answer(gzipSync(text.padEnd(2 ** 20 + 1)))).toMatchObject([
    413,
    { code: 'RPC_PAYLOAD_TOO_LARGE' },
  ])
  expect(await answer(gzipSync(text).subarray(0, -4))).toMatchObject([400, { code: 'RPC_BODY_INVALID' }])
})

it('passes a Long to an HTTP handler unchanged, and a number of JavaScript as a number', async () => {
  const body = `[${ID},${AMBIGUOUS},${1e20}]`
  const seen = async (headers) => await (await post('/any/show', body, headers)).json()
  for (const headers of [JAVA, { 'exact-integers': 'true' }])
    expect(await seen(headers)).toEqual([ID, AMBIGUOUS, 1e20].map(shown))
  for (const headers of [{}, { 'user-agent': 'node' }])
    expect(await seen(headers)).toEqual([ID, 2 ** 60, 1e20].map(shown))
})

it('gives a schema the exact value, or refuses the call', async () => {
  for (const id of [7n, ID, AMBIGUOUS])
    expect(await (await post('/typed/long', `[${id}]`, JAVA)).text()).toBe(`${id}`)
  const refused = await post('/typed/double', `[${ID}]`, JAVA)
  expect([refused.status, (await refused.json()).code]).toEqual([400, 'RPC_INPUT_INVALID'])
})

it('writes a bigint into a response, and reads it back', async () => {
  expect(await (await post('/any/mixed')).json()).toEqual([AMBIGUOUS, 2 ** 60])
  expect(await (await post('/any/number')).json()).toBe(2 ** 60)
  expect(await (await post('/any/ids')).text()).toBe(`{"message":${ID}}\n{"end":true}\n`)
  expect(await (await client.service('java').fetch('/')).clone().json()).toEqual([ID, AMBIGUOUS, 7])
})

it('keeps the numbers of the JSON codec, which refuses a bigint', async () => {
  const rpc = createRpcClient({ registry, codec: 'json', timeoutMs: 60_000 })
  onTestFinished(() => rpc.close())
  expect(await rpc.invoke('any', 'show', [2 ** 60, 1e20])).toEqual([2 ** 60, 1e20].map(shown))
  await expect(rpc.invoke('any', 'show', [ID])).rejects.toMatchObject({ code: 'RPC_VALUE_UNENCODABLE' })
})

it('passes the arguments of fenbu call unchanged', async () => {
  const { stdout } = await fenbu(
    'call',
    'any',
    'show',
    `${AMBIGUOUS}`,
    '--registry',
    url,
    '--timeout-ms',
    '60000',
  )
  expect(JSON.parse(stdout)).toEqual([shown(AMBIGUOUS)])
})

it("keeps the integers of another program's message, and the numbers of fenbu's", async () => {
  const { server: broker, api } = await startManaged()
  const mq = connect(`amqp://127.0.0.1:${broker.port}`)
  onTestFinished(() => mq.close())
  const queue = mq.queue('ids')
  await queue.send([2 ** 60, 1e20])
  await expect(queue.send(ID)).rejects.toMatchObject({ code: 'MQ_BODY_INVALID' })
  const publish = (id) =>
    api(
      'POST exchanges/%2F/amq.default/publish',
      `{"routing_key":"ids","payload":"[${ID},${AMBIGUOUS}]","properties":{"headers":{"id":${id}}}}`,
    )
  expect((await publish(2n ** 64n + 1n)).status).toBe(400)
  await publish(AMBIGUOUS)
  const seen = []
  await queue.consume((body, { headers }) => void seen.push([body, headers.id]))
  await expect
    .poll(() => seen)
    .toEqual([
      [[2 ** 60, 1e20], undefined],
      [[ID, AMBIGUOUS], AMBIGUOUS],
    ])
})

it('keeps an integer in the details of an error', async () => {
  const response = await post('/typed/find', `[${AMBIGUOUS}]`, JAVA)
  expect(await response.json()).toMatchObject({ code: 'SHOP_UNKNOWN_ID', details: { id: AMBIGUOUS } })
})

it("keeps the integers of another program's reply", async () => {
  const { server: broker } = await startManaged()
  const mq = connect(`amqp://127.0.0.1:${broker.port}`)
  onTestFinished(() => mq.close())
  const queue = mq.queue('next-id')
  await queue.send('declares the queue')
  const reply = queue.request('next', { timeoutMs: 60_000 })
  const channel = await channelAt(broker.port)
  let request: { replyTo?: string; correlationId?: string } | undefined
  while (request?.replyTo === undefined) request = (await channel.get('next-id'))?.properties
  channel.publish('', request.replyTo, `[${ID},${AMBIGUOUS}]`, { correlationId: request.correlationId })
  expect(await reply).toEqual([ID, AMBIGUOUS])
})

it('imports definitions with 64-bit arguments, and its own export of them', async () => {
  const args = (double) => `{"double":${double},"id":${AMBIGUOUS},"max":${2n ** 63n - 1n}}`
  let definitions = `{"queues":[{"name":"ids","vhost":"/","durable":true,"arguments":${args(2 ** 64)}}]}`
  for (const { server: broker, api } of [await startManaged(), await startManaged()]) {
    expect((await api('POST definitions', definitions)).status).toBeLessThan(300)
    const headers = { authorization: `Basic ${btoa('guest:guest')}`, connection: 'close' }
    const response = await fetch(`http://127.0.0.1:${broker.managementPort}/api/definitions`, { headers })
    definitions = await response.text()
    expect(definitions).toContain(args((2 ** 64).toExponential()))
  }
})

it("prints the integers of another broker's list", async () => {
  const list = `[{"name":"ids","vhost":"/","arguments":{"id":${ID}}}]`
  const broker = await listening(createServer((_, response) => response.end(list)))
  onTestFinished(broker.close)
  const { stdout } = await fenbu('mq', 'queues', '--json', '--url', `http://127.0.0.1:${broker.port}`)
  expect(stdout.replace(/\s/g, '')).toBe(list)
})
