import {
  type Attributes,
  context,
  metrics,
  propagation,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core'
import {
  AggregationTemporality,
  type Histogram,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  type ReadableSpan,
  type Sampler,
  SamplingDecision,
  SimpleSpanProcessor,
  type SpanProcessor,
} from '@opentelemetry/sdk-trace-base'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { currentCall, FenbuError, type RpcClient, type RpcServer } from '../../src/rpc/index.ts'
import { atEnd, callFrom, gate, MemoryRegistry, serve } from './fixture.ts'

/** Another process began this trace. */
const TRACE_ID = '0af7651916cd43dd8448eb211c80319c'
const TRACEPARENT = `00-${TRACE_ID}-b7ad6b7169203331-01`
const BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]

function odd(): never {
  throw new Error('odd')
}

describe('with an OpenTelemetry SDK', () => {
  let exported: InMemorySpanExporter
  let reader: PeriodicExportingMetricReader
  let measured: InMemoryMetricExporter

  beforeEach(() => {
    exported = new InMemorySpanExporter()
    measured = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
    reader = new PeriodicExportingMetricReader({ exporter: measured, exportIntervalMillis: 3_600_000 })
    trace.setGlobalTracerProvider(
      new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exported)] }),
    )
    const meters = new MeterProvider({ readers: [reader] })
    metrics.setGlobalMeterProvider(meters)
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
    propagation.setGlobalPropagator(
      new CompositePropagator({
        propagators: [new W3CTraceContextPropagator(), new W3CBaggagePropagator()],
      }),
    )
    atEnd(() => meters.shutdown())
  })

  afterEach(() => {
    for (const api of [trace, metrics, context, propagation]) api.disable()
  })

  it('one trace goes through gateway, order and stock, each call a child of the one before', async () => {
    const registry = new MemoryRegistry()
    const stock = await serve(registry)
    await stock.provide('stock', { take: (item: string) => `${item} taken` })
    const order = await serve(registry)
    const inner = callFrom(registry)
    await order.provide('order', {
      async buy(item: string) {
        return trace.getTracer('shop').startActiveSpan('check', async (own) => {
          const taken = await inner.invoke('stock', 'take', [item])
          own.end()
          return taken
        })
      },
    })
    const gateway = callFrom(registry)
    await trace.getTracer('shop').startActiveSpan('request', async (root) => {
      expect(await gateway.invoke('order', 'buy', ['HHKB键盘'])).toBe('HHKB键盘 taken')
      root.end()
    })
    await ended(order, stock)
    expect(tree(exported.getFinishedSpans())).toEqual([
      'request',
      ' CLIENT order/buy',
      '  SERVER order/buy',
      '   check',
      '    CLIENT stock/take',
      '     SERVER stock/take',
    ])
    expect(new Set(exported.getFinishedSpans().map((span) => span.spanContext().traceId)).size).toBe(1)
    expect(attributesOf('CLIENT order/buy')).toEqual({
      'rpc.system.name': 'fenbu',
      'rpc.method': 'order/buy',
      'server.address': 'order',
      'network.peer.address': '127.0.0.1',
      'network.peer.port': order.address.port,
      'rpc.response.status_code': 'OK',
    })
    expect(attributesOf('SERVER order/buy')).toEqual({
      'rpc.system.name': 'fenbu',
      'rpc.method': 'order/buy',
      'network.peer.address': '127.0.0.1',
      'network.peer.port': expect.any(Number),
      'rpc.response.status_code': 'OK',
    })
    for (const span of exported.getFinishedSpans())
      expect(span.status).toEqual({ code: SpanStatusCode.UNSET })
    const scope = one('CLIENT order/buy').instrumentationScope
    expect(scope).toMatchObject({ name: 'fenbu', schemaUrl: 'https://opentelemetry.io/schemas/1.44.0' })
  })

  it('a retried call is one span, with an event for the failed attempt', async () => {
    const registry = new MemoryRegistry()
    const elsewhere = await serve(undefined)
    await elsewhere.provide('other', { a: () => 1 })
    registry.list('s', elsewhere.address)
    const server = await serve(registry)
    await server.provide('s', { a: () => 'found' })
    const client = callFrom(registry)
    for (let i = 0; i < 2; i++)
      expect(await client.invoke('s', 'a', [], { loadBalance: 'round-robin' })).toBe('found')
    await ended(server)
    const retried = spans('CLIENT s/a').filter(({ events }) => events.length > 0)
    expect(retried).toHaveLength(1)
    expect(retried[0]!.attributes).toMatchObject({
      'fenbu.attempts': 2,
      'network.peer.port': server.address.port,
      'rpc.response.status_code': 'OK',
    })
    expect(retried[0]!.attributes).not.toHaveProperty(['error.type'])
    expect(retried[0]!.status.code).toBe(SpanStatusCode.UNSET)
    expect(retried[0]!.events.map(({ name, attributes }) => ({ name, attributes }))).toEqual([
      {
        name: 'fenbu.attempt',
        attributes: {
          'fenbu.attempt': 1,
          'fenbu.instance': expect.any(String),
          'network.peer.address': '127.0.0.1',
          'network.peer.port': elsewhere.address.port,
          'error.type': 'RPC_NO_SUCH_SERVICE',
        },
      },
    ])
    const handled = spans('SERVER s/a').filter(
      ({ parentSpanContext }) => parentSpanContext?.spanId === retried[0]!.spanContext().spanId,
    )
    expect(handled.map(({ attributes }) => attributes['fenbu.attempt'])).toEqual([2])
  })

  it('a failure is on both spans: its code, its message, and the exception where it was thrown', async () => {
    const { server, client } = await pair({
      declared: () => {
        throw new FenbuError('SHOP_CLOSED', 'unknown', 'closed on Sundays')
      },
      secret: () => Promise.reject(new TypeError('of nobody’s business')),
      odd: () => {
        throw new Proxy(new Error('x'), {
          get() {
            throw new Error('gotcha')
          },
        })
      },
    })
    const codes = { declared: 'SHOP_CLOSED', secret: 'RPC_INTERNAL', odd: 'RPC_INTERNAL' }
    for (const [method, code] of Object.entries(codes))
      await expect(client.invoke('s', method)).rejects.toMatchObject({ code })
    await ended(server)
    expect(one('SERVER s/declared')).toMatchObject({
      attributes: { 'rpc.response.status_code': 'SHOP_CLOSED', 'error.type': 'SHOP_CLOSED' },
      status: { code: SpanStatusCode.ERROR, message: 'closed on Sundays' },
    })
    expect(one('CLIENT s/declared')).toMatchObject({
      attributes: {
        'rpc.response.status_code': 'SHOP_CLOSED',
        'error.type': 'SHOP_CLOSED',
        'fenbu.outcome': 'unknown',
      },
      status: { code: SpanStatusCode.ERROR, message: 'closed on Sundays' },
    })
    expect(exceptionsOf('SERVER s/secret')).toEqual([
      {
        'exception.type': 'TypeError',
        'exception.message': 'of nobody’s business',
        'exception.stacktrace': expect.stringContaining('telemetry.long.test.ts'),
      },
    ])
    // The caller's span does not show an error that is hidden from the caller.
    expect(JSON.stringify(one('CLIENT s/secret').status)).not.toContain('nobody’s business')
    expect(one('CLIENT s/secret').attributes['error.type']).toBe('RPC_INTERNAL')
    expect(one('SERVER s/odd').attributes['error.type']).toBe('RPC_INTERNAL')
  })

  it('a span lasts as long as its stream, whose messages are made inside it', async () => {
    const active: (string | undefined)[] = []
    const goOn = gate()
    const { server, client } = await pair({
      async *count() {
        for (let n = 1; n <= 3; n++) {
          active.push(trace.getActiveSpan()?.spanContext().spanId)
          yield n
          await goOn.opened
        }
      },
    })
    const heard: unknown[] = []
    for await (const message of client.invoke('s', 'count')) {
      if (message === 1) expect(exported.getFinishedSpans()).toEqual([])
      heard.push(message)
      goOn.open()
    }
    await ended(server)
    expect(heard).toEqual([1, 2, 3])
    const { spanId } = one('SERVER s/count').spanContext()
    expect(active).toEqual([spanId, spanId, spanId])
    expect(one('CLIENT s/count').attributes['rpc.response.status_code']).toBe('OK')
  })

  it('a stream that breaks ends its spans with the error', async () => {
    const { server, client } = await pair({
      async *count() {
        yield 1
        throw new FenbuError('SHOP_CLOSED', 'unknown', 'closed')
      },
    })
    await expect(
      (async () => {
        for await (const message of client.invoke('s', 'count')) void message
      })(),
    ).rejects.toThrow('closed')
    await ended(server)
    for (const name of ['CLIENT s/count', 'SERVER s/count'])
      expect(one(name).attributes['error.type']).toBe('SHOP_CLOSED')
  })

  it('the trace and the baggage of a caller over HTTP go on', async () => {
    const { server, baggage } = await withHttp()
    const response = await fetch(`http://127.0.0.1:${server.httpAddress!.port}/s/a`, {
      method: 'POST',
      headers: { traceparent: TRACEPARENT, tracestate: 'vendor=1', baggage: 'tenant=blue' },
    })
    expect(response.status).toBe(200)
    await ended(server)
    const span = one('SERVER s/a')
    expect(span.spanContext()).toMatchObject({ traceId: TRACE_ID })
    expect(span.spanContext().traceState?.serialize()).toBe('vendor=1')
    expect(span.parentSpanContext).toMatchObject({ spanId: 'b7ad6b7169203331', isRemote: true })
    expect(baggage).toEqual(['blue'])
  })

  it('a span that was active when a server was opened is not the parent of what it handles', async () => {
    const { server } = await trace.getTracer('shop').startActiveSpan('start-up', async (startUp) => {
      const opened = await withHttp()
      startUp.end()
      return opened
    })
    const post = (headers: Record<string, string>): Promise<Response> =>
      fetch(`http://127.0.0.1:${server.httpAddress!.port}/s/a`, { method: 'POST', headers })
    await post({ traceparent: TRACEPARENT })
    await post({})
    const registry = new MemoryRegistry()
    registry.list('s', server.address)
    await callFrom(registry).invoke('s', 'a')
    await ended(server)
    const parents = spans('SERVER s/a').map(({ parentSpanContext }) => parentSpanContext?.spanId)
    expect(parents).toEqual(['b7ad6b7169203331', undefined, one('CLIENT s/a').spanContext().spanId])
  })

  it('a trace that a caller names in its metadata goes on where no span is active', async () => {
    const { server, client } = await pair({ a: () => currentCall().metadata })
    const metadata = await client.invoke('s', 'a', [], { metadata: { traceparent: TRACEPARENT, x: 'y' } })
    await ended(server)
    const { spanId, traceId } = one('CLIENT s/a').spanContext()
    expect(traceId).toBe(TRACE_ID)
    expect(metadata).toEqual({ traceparent: `00-${TRACE_ID}-${spanId}-01`, x: 'y' })
  })

  it('a call whose metadata has no room for a trace is made without one', async () => {
    const { server, client } = await pair({ a: () => Object.keys(currentCall().metadata).length })
    const full = Object.fromEntries(Array.from({ length: 64 }, (_, n) => [`key-${n}`, 'value']))
    expect(await client.invoke('s', 'a', [], { metadata: full })).toBe(64)
    await ended(server)
    expect(spans('CLIENT s/a')).toHaveLength(1)
  })

  it('a call that cannot be made for its metadata begins no span', async () => {
    const begun: string[] = []
    const onStart = ({ name }: { readonly name: string }): void => void begun.push(name)
    const done = async (): Promise<void> => {}
    const processor: SpanProcessor = { onStart, onEnd() {}, forceFlush: done, shutdown: done }
    trace.disable()
    trace.setGlobalTracerProvider(new BasicTracerProvider({ spanProcessors: [processor] }))
    const registry = new MemoryRegistry()
    const inner = callFrom(registry)
    const metadata = { much: 'x'.repeat(5_000) }
    await (await serve(registry)).provide('outer', {
      go: () => inner.invoke('inner', 'go', [], { metadata }).catch((error: FenbuError) => error.code),
    })
    const baggage = `a=${'x'.repeat(4_000)}`
    expect(await callFrom(registry).invoke('outer', 'go', [], { metadata: { baggage } })).toBe(
      'RPC_METADATA_INVALID',
    )
    expect(begun).toEqual(['outer/go', 'outer/go'])
  })

  it('names that no provider has do not become method names', async () => {
    const { client } = await pair({ a: () => 1 })
    for (const name of ['b', 'c'])
      await expect(client.invoke('s', name)).rejects.toMatchObject({ code: 'RPC_NO_SUCH_METHOD' })
    expect(spans('CLIENT fenbu').map(({ attributes }) => attributes)).toEqual([
      expect.objectContaining({ 'rpc.method': '_OTHER', 'rpc.method_original': 's/b' }),
      expect.objectContaining({ 'rpc.method': '_OTHER', 'rpc.method_original': 's/c' }),
    ])
    const points = await pointsOf('rpc.client.call.duration')
    expect(points.map(({ attributes }) => attributes['rpc.method'])).toEqual(['_OTHER'])
    expect(points[0]!.value.count).toBe(2)
  })

  it('a caller that got a fallback saw no error, and the span says what it got', async () => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { onHandlerFailure: () => {} })
    await server.provide('s', { a: () => Promise.reject(new Error('x')) })
    const client = callFrom(registry)
    const service = client.service<{ a(): Promise<string> }>('s', {
      fallback: { type: 'value', value: 'instead' },
    })
    expect(await service.a()).toBe('instead')
    await ended(server)
    expect(one('CLIENT s/a')).toMatchObject({
      attributes: { 'fenbu.degraded': 'fallback', 'rpc.response.status_code': 'RPC_INTERNAL' },
      status: { code: SpanStatusCode.UNSET },
    })
    expect(one('CLIENT s/a').attributes).not.toHaveProperty(['error.type'])
  })

  it('durations are histograms in seconds, with the buckets that the conventions advise', async () => {
    const { server, client } = await pair({
      ok: () => 1,
      fail: () => Promise.reject(new FenbuError('SHOP_CLOSED', 'unknown', 'x')),
    })
    for (let i = 0; i < 3; i++) await client.invoke('s', 'ok')
    await expect(client.invoke('s', 'fail')).rejects.toMatchObject({ code: 'SHOP_CLOSED' })
    await ended(server)
    const calling = await pointsOf('rpc.client.call.duration')
    const common = { 'rpc.system.name': 'fenbu', 'server.address': 's' }
    expect(calling.map(({ attributes }) => attributes)).toEqual([
      { ...common, 'rpc.method': 's/ok', 'rpc.response.status_code': 'OK' },
      {
        ...common,
        'rpc.method': 's/fail',
        'rpc.response.status_code': 'SHOP_CLOSED',
        'error.type': 'SHOP_CLOSED',
      },
    ])
    const handling = await pointsOf('rpc.server.call.duration')
    expect(handling.map(({ attributes }) => attributes)).toEqual([
      { 'rpc.system.name': 'fenbu', 'rpc.method': 's/ok', 'rpc.response.status_code': 'OK' },
      {
        'rpc.system.name': 'fenbu',
        'rpc.method': 's/fail',
        'rpc.response.status_code': 'SHOP_CLOSED',
        'error.type': 'SHOP_CLOSED',
      },
    ])
    for (const [point, name] of [
      [calling[0]!, 'CLIENT s/ok'],
      [handling[0]!, 'SERVER s/ok'],
    ] as const) {
      expect(point.value.count).toBe(3)
      expect(point.value.buckets.boundaries).toEqual(BOUNDS)
      const seconds = spans(name).map(({ duration: [s, ns] }) => s + ns / 1e9)
      expect(point.value.sum).toBeCloseTo(
        seconds.reduce((sum, one) => sum + one, 0),
        5,
      )
    }
  })

  it('metrics alone are taken, too', async () => {
    trace.disable()
    const { server, client } = await pair({ a: () => currentCall().metadata })
    expect(await client.invoke('s', 'a', [], { metadata: { traceparent: TRACEPARENT } })).toEqual({
      traceparent: TRACEPARENT,
    })
    await ended(server)
    expect((await pointsOf('rpc.client.call.duration'))[0]!.value.count).toBe(1)
    expect(exported.getFinishedSpans()).toEqual([])
  })

  it('a call that its caller gave up ends both spans', async () => {
    const leave = new AbortController()
    const { server, client } = await pair({
      wait: () => {
        const { signal } = currentCall()
        leave.abort()
        return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
      },
    })
    await expect(client.invoke('s', 'wait', [], { signal: leave.signal })).rejects.toMatchObject({
      name: 'AbortError',
    })
    await expect.poll(() => spans('SERVER s/wait').length).toBe(1)
    expect(one('CLIENT s/wait').attributes['error.type']).toBe('aborted')
    expect(one('SERVER s/wait').attributes['error.type']).toBe('RPC_CANCELLED')
    expect(server.inFlight).toBe(0)
  })

  it('a result that cannot be sent is recorded as the error that its caller gets', async () => {
    const { server, client } = await pair({
      odd: () => () => 'a function',
      long: () => new Uint8Array(5 * 1024 * 1024),
      async *oddly() {
        yield () => 'a function'
      },
    })
    const told = {
      odd: 'RPC_VALUE_UNENCODABLE',
      long: 'RPC_PAYLOAD_TOO_LARGE',
      oddly: 'RPC_VALUE_UNENCODABLE',
    }
    for (const [method, code] of Object.entries(told)) {
      const called = client.invoke('s', method)
      await expect(method === 'oddly' ? collected(called) : called).rejects.toMatchObject({ code })
    }
    await ended(server)
    for (const [method, code] of Object.entries(told))
      expect(one(`SERVER s/${method}`)).toMatchObject({
        attributes: { 'rpc.response.status_code': code, 'error.type': code },
        status: { code: SpanStatusCode.ERROR },
      })
  })

  it.each<readonly [string, Partial<SpanProcessor>, Partial<Pick<Sampler, 'shouldSample'>>]>([
    ['a sampler', {}, { shouldSample: odd }],
    ['a processor of spans that begin', { onStart: odd }, {}],
    ['a processor of spans that end', { onEnd: odd }, {}],
  ])(
    '%s that throws costs no call anything, neither its caller nor its provider',
    async (_who, on, sample) => {
      const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
      onTestFinished(() => warned.mockRestore())
      trace.disable()
      const noted = async (): Promise<void> => {}
      const processor = { onStart() {}, onEnd() {}, forceFlush: noted, shutdown: noted, ...on }
      const sampler = {
        shouldSample: () => ({ decision: SamplingDecision.RECORD_AND_SAMPLED }),
        toString: () => 'sampler',
        ...sample,
      }
      trace.setGlobalTracerProvider(new BasicTracerProvider({ sampler, spanProcessors: [processor] }))
      await unharmed()
      const told = warned.mock.calls.filter(([text]) => String(text).startsWith('OpenTelemetry SDK failed'))
      // Once for the client, once for the server.
      expect(told).toHaveLength(2)
    },
  )

  it('a propagator that throws costs no call anything', async () => {
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(() => warned.mockRestore())
    propagation.disable()
    propagation.setGlobalPropagator({ inject: odd, extract: odd, fields: () => [] })
    await unharmed()
    expect(warned).toHaveBeenCalled()
  })

  async function unharmed(): Promise<void> {
    const { server, client } = await pair({
      a: (value: unknown) => value,
      fail: () => {
        throw new Error('no')
      },
    })
    const answers = await Promise.all([1, 2, 3].map((value) => client.invoke('s', 'a', [value])))
    expect(answers).toEqual([1, 2, 3])
    await expect(client.invoke('s', 'fail')).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    await ended(server)
  }

  async function pair(methods: object): Promise<{ server: RpcServer; client: RpcClient }> {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { onHandlerFailure: () => {} })
    await server.provide('s', methods as Record<string, () => unknown>)
    return { server, client: callFrom(registry) }
  }

  async function withHttp(): Promise<{ server: RpcServer; baggage: (string | undefined)[] }> {
    const baggage: (string | undefined)[] = []
    const server = await serve(undefined, { http: {} })
    await server.provide('s', {
      a: () => {
        baggage.push(propagation.getActiveBaggage()?.getEntry('tenant')?.value)
        return null
      },
    })
    return { server, baggage }
  }

  /** The answer leaves before the span ends. */
  async function ended(...servers: readonly RpcServer[]): Promise<void> {
    await expect.poll(() => servers.map(({ inFlight }) => inFlight)).toEqual(servers.map(() => 0))
  }

  function spans(name: string): readonly ReadableSpan[] {
    return exported.getFinishedSpans().filter((span) => labelOf(span) === name)
  }

  function one(name: string): ReadableSpan {
    const found = spans(name)
    expect(found.map(labelOf)).toEqual([name])
    return found[0]!
  }

  function attributesOf(name: string): Attributes {
    return one(name).attributes
  }

  function exceptionsOf(name: string): readonly (Attributes | undefined)[] {
    const events = one(name).events.filter((event) => event.name === 'exception')
    return events.map(({ attributes }) => attributes)
  }

  async function pointsOf(
    name: string,
  ): Promise<readonly { readonly attributes: Attributes; readonly value: Histogram }[]> {
    await reader.forceFlush()
    const all = measured
      .getMetrics()
      .at(-1)!
      .scopeMetrics.flatMap(({ metrics: of }) => of)
    const metric = all.find(({ descriptor }) => descriptor.name === name)!
    expect(metric.descriptor.unit).toBe('s')
    return metric.dataPoints.map(({ attributes, value }) => ({ attributes, value: value as Histogram }))
  }
})

describe('without an SDK', () => {
  it('nothing is recorded, and a trace context passes through to the calls of the handler', async () => {
    const registry = new MemoryRegistry()
    const stock = await serve(registry)
    await stock.provide('stock', { take: () => currentCall().metadata })
    const order = await serve(registry)
    const inner = callFrom(registry)
    await order.provide('order', { buy: () => inner.invoke('stock', 'take') })
    const client = callFrom(registry)
    expect(
      await client.invoke('order', 'buy', [], { metadata: { traceparent: TRACEPARENT, tracestate: 'a=b' } }),
    ).toEqual({ traceparent: TRACEPARENT, tracestate: 'a=b' })
    expect(await client.invoke('stock', 'take')).toEqual({})
  })
})

async function collected(messages: AsyncIterable<unknown>): Promise<readonly unknown[]> {
  const all: unknown[] = []
  for await (const message of messages) all.push(message)
  return all
}

function labelOf({ kind, name }: ReadableSpan): string {
  return kind === SpanKind.INTERNAL ? name : `${SpanKind[kind]} ${name}`
}

/** Each span below its parent. */
function tree(all: readonly ReadableSpan[], parentId?: string, depth: number = 0): readonly string[] {
  return all
    .filter((span) => span.parentSpanContext?.spanId === parentId)
    .flatMap((span) => [
      ' '.repeat(depth) + labelOf(span),
      ...tree(all, span.spanContext().spanId, depth + 1),
    ])
}
