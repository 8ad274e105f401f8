import { readdirSync, readFileSync } from 'node:fs'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createDubboClient, createDubboServer, JavaException } from '../../src/dubbo/index.ts'
import { FenbuError } from '../../src/platform/base/index.ts'
import { isOwnCode } from '../../src/platform/base/internal.ts'
import { declareOutcome, defineError } from '../../src/rpc/index.ts'
import { atEnd, callFrom, MemoryRegistry, serve } from './fixture.ts'

const ENGINE_TEXT = 'db.internal:5432/ledger: Connection terminated'
const engineError = (code = 'LOCK_UNREACHABLE') => new FenbuError(code, 'not-executed', ENGINE_TEXT)
const failing = (make) => () => {
  throw make()
}

async function providing(methods, options = {}, provideOptions = {}) {
  const registry = new MemoryRegistry()
  const reports = []
  const server = await serve(registry, { onHandlerFailure: (failure) => reports.push(failure), ...options })
  await server.provide('s', methods, provideOptions)
  const client = callFrom(registry)
  const errorOf = (method, callOptions = {}, args = []) =>
    client.invoke('s', method, args, callOptions).catch((error) => error)
  return { server, client, reports, errorOf }
}

function expectHidden(error, reports, code = 'LOCK_UNREACHABLE') {
  expect(reports).toMatchObject([{ error: { message: ENGINE_TEXT } }])
  expect(error).toMatchObject({ code, message: expect.stringContaining(`under id ${reports[0].id}`) })
  expect(error.message).not.toContain('db.internal')
}

function warnings() {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  return () => JSON.stringify(warn.mock.calls)
}

describe("an error of fenbu's in a handler", () => {
  it.each(['LOCK_UNREACHABLE', 'RPC_UNREACHABLE', 'OPTION_INVALID', 'DAL_CODE_OF_THE_FUTURE'])(
    'reaches the caller as its code %s and the id of its report',
    async (code) => {
      const { errorOf, reports } = await providing({ run: failing(() => engineError(code)) })
      const error = await errorOf('run')
      expectHidden(error, reports, code)
      expect(error.outcome).toBe('unknown')
    },
  )

  it('keeps the outcome that the handler has declared', async () => {
    const run = failing(() => declareOutcome(engineError(), 'not-executed'))
    const { errorOf, reports } = await providing({ run })
    const error = await errorOf('run')
    expectHidden(error, reports)
    expect(error.outcome).toBe('not-executed')
  })

  it('is hidden when it ends a stream', async () => {
    async function* run() {
      yield 1
      throw engineError()
    }
    const { client, reports } = await providing({ run })
    const messages = client.invoke('s', 'run')[Symbol.asyncIterator]()
    await messages.next()
    expectHidden(await messages.next().catch((error) => error), reports)
  })

  it('is hidden over HTTP', async () => {
    const { server, reports } = await providing({ run: failing(engineError) }, { http: { port: 0 } })
    const response = await fetch(`http://127.0.0.1:${server.httpAddress.port}/s/run`, { method: 'POST' })
    expect(response.status).toBe(502)
    expectHidden(await response.json(), reports)
  })

  it('is hidden over Triple, also as the cause of a Java exception', async () => {
    const registry = new MemoryRegistry()
    const reports = []
    const onHandlerFailure = (failure) => reports.push(failure)
    const server = await createDubboServer({ registry, onHandlerFailure, drainDelayMs: 0 })
    atEnd(() => server.drain({ timeoutMs: 0 }))
    await server.provide('demo.S', {
      run: failing(engineError),
      wrap: failing(() => new JavaException('java.lang.Exception', 'failed', { cause: engineError() })),
    })
    const client = createDubboClient({ registry, timeoutMs: 50_000 })
    atEnd(() => client.close())

    const error = await client.invoke('demo.S', 'run').catch((error) => error)
    expectHidden(error, reports, 'DUBBO_JAVA_EXCEPTION')
    expect(error.message).toContain('LOCK_UNREACHABLE')
    const { cause } = await client.invoke('demo.S', 'wrap').catch((error) => error)
    expect(cause.message).toContain('does not disclose')
  })

  it('is hidden when its outcome is corrected after an interceptor', async () => {
    let runs = 0
    const run = () => {
      if (++runs === 2) throw declareOutcome(engineError(), 'not-executed')
    }
    const twice = (_call, next) => next().then(() => next())
    const { errorOf, reports } = await providing({ run }, { interceptors: [twice] })
    const error = await errorOf('run')
    expectHidden(error, reports)
    expect(error.outcome).toBe('unknown')
  })

  it.each([[[]], [[(_call, next) => next()]]])(
    'is stored for an idempotency key with the id of its one report',
    async (interceptors) => {
      const { errorOf, reports } = await providing({ run: failing(engineError) }, { interceptors })
      for (const _call of [1, 2]) expectHidden(await errorOf('run', { idempotencyKey: 'k' }), reports)
    },
  )

  it('passes a gateway with the id of the provider that has logged it', async () => {
    const inner = await providing({ run: failing(engineError) })
    const gateway = await providing({ run: () => inner.client.invoke('s', 'run') })
    expectHidden(await gateway.errorOf('run'), inner.reports)
    expect(gateway.reports).toEqual([])
  })
})

describe('the text of an engine', () => {
  it.each([
    ['begin', 'LOCK_UNREACHABLE', 'not-executed'],
    ['answer', 'RPC_KEY_UNANSWERED', 'executed'],
  ])('stays with the provider when %s of its key store fails', async (method, code, outcome) => {
    const store = { ttlMs: 1_000, maxAnswerBytes: 1_000, async begin() {}, async answer() {} }
    store[method] = () => Promise.reject(engineError())
    const { errorOf, reports } = await providing({ run() {} }, {}, { deduplicate: { store } })
    const error = await errorOf('run', { idempotencyKey: 'k' })
    expectHidden(error, reports, code)
    expect(error.outcome).toBe(outcome)
  })

  it('stays with the provider when authorize throws it', async () => {
    const warned = warnings()
    const { errorOf } = await providing({ run() {} }, { authorize: failing(engineError) })
    expect(await errorOf('run')).toMatchObject({ message: 'an anonymous caller may not call s.run' })
    expect(warned()).toContain('db.internal')
  })

  it('stays with the caller when its callback throws it', async () => {
    const warned = warnings()
    const { client } = await providing({ run: (callback) => callback().catch((e) => [e.code, e.message]) })
    const [code, message] = await client.invoke('s', 'run', [failing(engineError)])
    expect(code).toBe('LOCK_UNREACHABLE')
    expect(message).not.toContain('db.internal')
    expect(warned()).toContain(/\(id \w+\)/.exec(message)[0])
  })
})

it.each([
  ['a code of its own', () => new FenbuError('SHOP_SOLD_OUT', 'unknown', 'for you')],
  ["defineError and a code in one of fenbu's areas", () => defineError('SESSION_OVER')('for you')],
])("sends the message of the application's error with %s", async (_kind, make) => {
  const { errorOf, reports } = await providing({ run: failing(make) })
  expect(await errorOf('run')).toMatchObject({ message: 'for you' })
  expect(reports).toEqual([])
})

it('knows the area of every code in the error tables', () => {
  const codes = readdirSync('src', { recursive: true })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => readFileSync(`src/${file}`, 'utf8'))
    .flatMap((text) => [...text.matchAll(/^ {2}([A-Z_\d]+): \{\n {4}outcome:/gm)].map(([, code]) => code))
  expect(codes.length).toBeGreaterThan(300)
  expect(codes.filter((code) => !isOwnCode(code))).toEqual([])
})
