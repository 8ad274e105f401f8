import { channel } from 'node:diagnostics_channel'
import { beforeEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { GovernanceRefusal } from '../../src/governance/index.ts'
import { declareOutcome, defineError, defineService, FenbuError, toResponse } from '../../src/rpc/index.ts'
import { openInbox } from '../../src/transaction/index.ts'
import { defineWorkflow } from '../../src/workflow/index.ts'
import { errorOf, storedErrorOf } from '../../src/workflow/values.ts'
import { memoryDatabase, open } from '../workflow/setup.ts'
import { callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

const NoOrder = defineError('SHOP_NO_ORDER', { httpStatus: 404, data: z.object({ id: z.coerce.bigint() }) })
const SoldOut = defineError('SHOP_SOLD_OUT', {
  outcome: 'not-executed',
  data: z.object({ left: z.number() }),
})
const orders = defineService('order', {
  methods: { find: { input: [z.string()], errors: [NoOrder] }, buy: { errors: [SoldOut] }, crash: {} },
})
const implementation = {
  find: (id) => Promise.reject(NoOrder('no such order', { id: BigInt(id) })),
  buy: () => Promise.reject(SoldOut('none left', { left: 0 })),
  crash: () => Promise.reject(new Error('password=hunter2')),
}
const HIDDEN = /^the request failed; the error is in the server's log, under id ([0-9a-f]{8})$/

let logged = []
beforeEach(() => {
  logged = []
  const collect = ({ fields }) => fields.event === 'handler.failed' && logged.push(fields)
  channel('fenbu:log').subscribe(collect)
  return () => channel('fenbu:log').unsubscribe(collect)
})

function parsed(error) {
  const { status, headers, body } = toResponse(error)
  return { status, retryAfter: headers['retry-after'], ...JSON.parse(body) }
}

const caught = (call) => call.then(expect.unreachable, (error) => error)

async function remote(options = {}) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, { http: { port: 0 }, ...options })
  await server.provide(orders, implementation)
  const client = callFrom(registry)
  return { server, client, proxy: client.service(orders) }
}

describe('an error of a remote call', () => {
  it('has the status, headers and body that the endpoint of its provider sends', async () => {
    const { server, proxy } = await remote()
    const id = '9007199254740993'
    const direct = await fetch(`http://127.0.0.1:${server.httpAddress.port}/order/find`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify([id]),
    })

    const { status, headers, body } = toResponse(await caught(proxy.find(id)))
    expect([status, body]).toEqual([direct.status, await direct.text()])
    expect([status, headers['exact-integers']]).toEqual([404, 'true'])
    expect(body).toContain(`"details":{"id":${id}}`)
    expect(Object.fromEntries(direct.headers)).toMatchObject(headers)
    expect(logged).toEqual([])
  })

  it('is not-executed for the whole request only if the route declares that', async () => {
    const error = await caught((await remote()).proxy.buy())
    const refusal = { status: 409, code: 'SHOP_SOLD_OUT', message: 'none left', details: { left: 0 } }

    expect(parsed(error)).toEqual({ ...refusal, outcome: 'unknown' })
    expect(parsed(declareOutcome(error, error.outcome))).toEqual({ ...refusal, outcome: 'not-executed' })
    expect(parsed(SoldOut('none left', { left: 0 }))).toEqual({ ...refusal, outcome: 'not-executed' })
  })

  it('keeps the issues of invalid arguments, and the id under which the provider has logged', async () => {
    const { proxy } = await remote()
    expect(parsed(await caught(proxy.find(7)))).toMatchObject({
      status: 400,
      details: { issues: [{ path: [0] }] },
    })

    const crashed = parsed(await caught(proxy.crash()))
    expect(crashed).toMatchObject({ status: 500, code: 'RPC_INTERNAL', outcome: 'unknown' })
    expect(logged.map(({ id }) => id)).toEqual([crashed.message.slice(-8)])
  })

  it('is 503 without a provider, and 502 after a lost connection, and names no address', async () => {
    const { server, client } = await remote()
    const missing = await caught(client.service('nobody', { timeoutMs: 50 }).any())
    const started = gate()
    await server.provide('slow', { wait: () => new Promise(() => started.open()) })
    const lost = caught(client.service('slow').wait())
    await started.opened
    await server.drain({ timeoutMs: 0 })

    const message = expect.stringMatching(HIDDEN)
    expect([parsed(missing), parsed(await lost)]).toEqual([
      { status: 503, retryAfter: '1', code: 'RPC_NO_INSTANCE', outcome: 'unknown', message },
      { status: 502, code: 'RPC_CONNECTION_LOST', outcome: 'unknown', message },
    ])
  })

  it("is 502 if the provider refuses the gateway's credentials, or lacks the method", async () => {
    const refused = await caught((await remote({ authenticate: () => undefined })).proxy.buy())
    const outdated = await caught((await remote()).client.service('order').refund())

    const message = expect.stringMatching(HIDDEN)
    expect([parsed(refused), parsed(outdated)]).toMatchObject([
      { status: 502, code: 'RPC_UNAUTHENTICATED', message },
      { status: 502, code: 'RPC_NO_SUCH_METHOD', message },
    ])
  })
})

it.each([
  [new GovernanceRefusal('GOVERNANCE_LIMITED', 'slow down', 2_100), 429, '3'],
  [new GovernanceRefusal('GOVERNANCE_LIMITED', 'never', Number.POSITIVE_INFINITY), 429, undefined],
  [new GovernanceRefusal('GOVERNANCE_BREAKER_OPEN', 'open', 5_000), 503, '5'],
  [new GovernanceRefusal('GOVERNANCE_BULKHEAD_FULL', 'full'), 503, '1'],
  [defineError('LOGINS', { httpStatus: 429 })('wait', { retryAfterMs: 900_000 }), 429, '900'],
  [new FenbuError('GOVERNANCE_TIMEOUT', 'unknown', 'late'), 504, undefined],
])('%s has the status %i and the Retry-After %s', (error, status, retryAfter) => {
  expect(parsed(error)).toMatchObject({ status, retryAfter, message: error.message })
})

it('an operation that has run keeps that outcome, and gets no 4xx status', () => {
  const error = new FenbuError('RPC_PAYLOAD_TOO_LARGE', 'executed', 'the result is too large')
  expect(parsed(error)).toMatchObject({ status: 500, outcome: 'executed' })
})

it("a workflow's stored business error keeps its code, message and data", () => {
  const stored = errorOf(storedErrorOf(SoldOut('none left', { left: 0 })))
  expect(parsed(stored)).toMatchObject({ code: 'SHOP_SOLD_OUT', message: 'none left', details: { left: 0 } })
})

it.each([
  ['its function', () => Promise.reject(NoOrder('no such order', { id: 7n }))],
  ['a step', (flow) => flow.step('find', () => implementation.find('7'))],
  ['a child', (flow, child) => flow.call('find', child)],
])('a run that fails with a declared error of %s keeps its httpStatus', async (_, run) => {
  const workflows = await open(memoryDatabase())
  const child = workflows.define('child', () => implementation.find('7'))
  const order = workflows.define('order', (flow) => run(flow, child))
  await order.start(1)

  expect(parsed(await caught(order.result(1)))).toMatchObject({ status: 404, code: 'SHOP_NO_ORDER' })
})

it("a workflow's refusals are the client's errors, and are not logged", async () => {
  const contract = defineWorkflow('order', { input: z.string(), signals: { paid: z.number() } })
  const order = (await open(memoryDatabase())).handle(contract)
  await order.start(1, 'seat 1')
  await order.signal(1, 'paid', 100)
  const refusals = [
    () => order.start(2, 7),
    () => order.signal(1, 'paid', 'all'),
    () => order.signal(2, 'paid', 100),
    () => order.start(1, 'seat 2'),
    () => order.signal(1, 'paid', 200),
    () => order.start(3, 'x'.repeat(300_000)),
  ]

  const statuses = []
  for (const refusal of refusals) statuses.push(parsed(await caught(refusal())).status)
  expect([statuses, logged]).toEqual([[400, 400, 404, 409, 409, 413], []])
})

it('a reused key of an inbox is 409', async () => {
  const db = memoryDatabase()
  await using inbox = await openInbox(db)
  const buy = async (request) => {
    db.exec('begin')
    await inbox.keyed(db, { scope: 'ada', key: 'k', request }, async () => 1)
    db.exec('commit')
  }
  await buy('seat 1')

  expect(parsed(await caught(buy('seat 2')))).toMatchObject({
    status: 409,
    code: 'TX_KEY_REUSED',
    message: expect.stringContaining('was used for another request'),
  })
})

const secret = 'db.internal:5432'
const throwing = () => {
  throw new Error(secret)
}

it.each([
  ['an Error', () => new Error(secret), 500, 'RPC_INTERNAL'],
  [
    "a driver's error",
    () => Object.assign(new Error(secret), { code: '23505', details: secret }),
    500,
    'RPC_INTERNAL',
  ],
  ["an HTTP client's error", () => Object.assign(new Error(secret), { status: 401 }), 500, 'RPC_INTERNAL'],
  [
    'the error of an SDK',
    () => Object.assign(new (class extends Error {})(secret), { statusCode: 402 }),
    500,
    'RPC_INTERNAL',
  ],
  [
    'a plain error of an SDK',
    () => Object.assign(new Error(secret), { statusCode: 401, reason: secret }),
    500,
    'RPC_INTERNAL',
  ],
  ['a string', () => secret, 500, 'RPC_INTERNAL'],
  ['undefined', () => undefined, 500, 'RPC_INTERNAL'],
  ['a value whose getters throw', () => new Proxy(new Error(secret), { get: throwing }), 500, 'RPC_INTERNAL'],
  ['a wrong option', () => new FenbuError('OPTION_INVALID', 'not-executed', secret), 500, 'OPTION_INVALID'],
  [
    'an outage of the limit store',
    () => new FenbuError('GOVERNANCE_STORE_UNAVAILABLE', 'not-executed', secret),
    503,
    'GOVERNANCE_STORE_UNAVAILABLE',
  ],
  ['an outage', () => new FenbuError('LOCK_UNREACHABLE', 'not-executed', secret), 503, 'LOCK_UNREACHABLE'],
])('%s is logged, and the response has only its id', (_name, make, status, code) => {
  const response = parsed(make())

  expect(response).toMatchObject({ status, code, outcome: 'unknown' })
  expect(JSON.stringify(response)).not.toContain(secret)
  expect(logged.map(({ id }) => id)).toEqual([HIDDEN.exec(response.message)[1]])
})

it.each([
  ['a plugin of Fastify', Object.assign(new Error(secret), { statusCode: 429 }), 429],
  ["express's router", Object.assign(new URIError(secret), { status: 400 }), 400],
  [
    "express's sendFile",
    Object.assign(new Error(secret), { code: 'ENOENT', expose: false, statusCode: 404 }),
    404,
  ],
])('the refusal of %s keeps its status, but not its message', (_name, error, status) => {
  const response = parsed(error)
  expect(response).toMatchObject({ status, code: 'RPC_HTTP_EXCEPTION' })
  expect(JSON.stringify(response)).not.toContain(secret)
  expect(logged).toEqual([])
})
