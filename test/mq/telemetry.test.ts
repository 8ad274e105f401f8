import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  type ReadableSpan,
  SimpleSpanProcessor,
  type SpanProcessor,
} from '@opentelemetry/sdk-trace-base'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { connect, type MessageContext, type MqClient } from '../../src/mq/index.ts'
import { type EmbeddedBroker, startEmbeddedBroker } from '../server/broker/embedded-broker.ts'

/** Another process began this trace. */
const TRACE_ID = '0af7651916cd43dd8448eb211c80319c'
const TRACEPARENT = `00-${TRACE_ID}-b7ad6b7169203331-01`

let broker: EmbeddedBroker
let exported: InMemorySpanExporter

beforeAll(async () => {
  broker = await startEmbeddedBroker()
})
afterAll(() => broker.stop())

beforeEach(() => {
  exported = new InMemorySpanExporter()
  record(new SimpleSpanProcessor(exported))
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
})
afterEach(() => {
  for (const api of [trace, context, propagation]) api.disable()
})

it('one trace spans the sender, the handler and the messages that the handler publishes', async () => {
  const mq = open()
  const orders = mq.queue<string>('traced')
  const bought = mq.topic<string>('order.bought')
  const observed = new Promise<MessageContext>((resolve) => {
    void bought.subscribe('mailer', (_, message) => resolve(message))
  })
  await orders.consume((order) => bought.publish(order))
  await trace.getTracer('shop').startActiveSpan('request', async (request) => {
    await orders.send('HHKB键盘', { messageId: 'm-1' })
    request.end()
  })
  expect((await observed).headers['traceparent']).toMatch(/^00-/)
  await mq.close()
  expect(tree(exported.getFinishedSpans())).toEqual([
    'request',
    ' PRODUCER send traced',
    '  CONSUMER process traced',
    '   PRODUCER send amq.topic:order.bought',
    '    CONSUMER process order.bought:mailer',
  ])
  expect(one('process traced').attributes).toEqual({
    'messaging.system': 'rabbitmq',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': 'traced',
    'messaging.message.id': 'm-1',
  })
})

it('the attempts of a failing handler share one trace, and record their number and error', async () => {
  const mq = open()
  const queue = mq.queue<string>('failing')
  const done = new Promise<void>((resolve) => {
    void queue.consume(
      (_, { attempt }) => {
        if (attempt === 1) throw new TypeError('not yet')
        resolve()
      },
      { retryDelaysMs: [10] },
    )
  })
  await queue.send('x', { headers: { traceparent: TRACEPARENT } })
  await done
  await mq.close()
  const attempts = exported.getFinishedSpans().filter(({ name }) => name === 'process failing')
  expect(attempts.map((span) => span.spanContext().traceId)).toEqual([TRACE_ID, TRACE_ID])
  expect(attempts[0]).toMatchObject({
    status: { code: SpanStatusCode.ERROR, message: 'not yet' },
    attributes: { 'error.type': 'TypeError' },
  })
  expect(attempts[1]).toMatchObject({
    status: { code: SpanStatusCode.UNSET },
    attributes: { 'fenbu.attempt': 2 },
  })
})

it('a nacked message records the error, and requests add no spans beyond their messages', async () => {
  const mq = open()
  const full = mq.queue<string>('full', { arguments: { 'x-max-length': 0, 'x-overflow': 'reject-publish' } })
  await expect(full.send('x')).rejects.toMatchObject({ code: 'MQ_NOT_TAKEN' })
  const prices = mq.queue<string, number>('prices')
  await prices.consume(() => 7)
  expect(await prices.request('x')).toBe(7)
  await mq.close()
  expect(one('send full').attributes['error.type']).toBe('MQ_NOT_TAKEN')
  expect(exported.getFinishedSpans().map(({ name }) => name)).toEqual([
    'send full',
    expect.stringMatching(/ prices$/),
    expect.stringMatching(/ prices$/),
  ])
})

it('messages arrive whatever the SDK throws, and the error is reported once', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const odd = (): never => {
    throw new Error('odd')
  }
  trace.disable()
  record({ onStart: odd, onEnd: odd, forceFlush: async () => {}, shutdown: async () => {} })
  const mq = open()
  const queue = mq.queue<number>('odd')
  const seen: number[] = []
  await queue.consume((n) => void seen.push(n))
  await Promise.all([1, 2, 3].map((n) => queue.send(n)))
  await expect.poll(() => seen).toEqual([1, 2, 3])
  expect(warn.mock.calls.map(([, options]) => (options as { type: string }).type)).toEqual([
    'FenbuObserverFailure',
  ])
})

function open(): MqClient {
  const mq = connect(`amqp://127.0.0.1:${broker.port}`)
  onTestFinished(() => mq.close())
  return mq
}

function record(processor: SpanProcessor): void {
  trace.setGlobalTracerProvider(new BasicTracerProvider({ spanProcessors: [processor] }))
}

function one(name: string): ReadableSpan {
  const found = exported.getFinishedSpans().filter((span) => span.name === name)
  expect(found).toHaveLength(1)
  return found[0]!
}

/** Formats the spans as a tree. */
function tree(spans: readonly ReadableSpan[], parent?: string, depth = 0): string[] {
  return spans
    .filter(({ parentSpanContext }) => parentSpanContext?.spanId === parent)
    .flatMap((span) => {
      const kind = span.kind === SpanKind.INTERNAL ? '' : `${SpanKind[span.kind]} `
      return [`${' '.repeat(depth)}${kind}${span.name}`, ...tree(spans, span.spanContext().spanId, depth + 1)]
    })
}
