import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, useLogger } from '../../src/index.ts'
import { log } from '../../src/platform/telemetry/index.ts'
import { stuckWorkLogger } from '../../src/sql/stuck-work-logger.ts'
import { startServer } from '../../src/testing/index.ts'

function recorder() {
  const records = []
  const write = (level) => (message, fields) => records.push({ level, message, ...fields })
  const seen = (fields) => expect.poll(() => records).toContainEqual(expect.objectContaining(fields))
  return { records, seen, logger: { info: write('info'), warn: write('warn'), error: write('error') } }
}

async function loggingApp(options = {}) {
  const recorded = recorder()
  const server = await startServer()
  const app = await connect(server.url, { logger: recorded.logger, ...options })
  onTestFinished(async () => {
    await app.close()
    await server.close()
  })
  return { app, server, ...recorded }
}

describe('the logger of an application', () => {
  it('gets failed handlers instead of a process warning, and the breaker that they open', async () => {
    const { app, seen } = await loggingApp()
    const warning = vi.spyOn(process, 'emitWarning')
    await app.provide('stock', { take: () => Promise.reject(new TypeError('no shelf')) })
    const stock = app.service('stock', { breaker: { minCalls: 2 }, retries: 0 })
    for (let call = 0; call < 2; call++) await stock.take().catch(() => {})
    const error = expect.objectContaining({ name: 'TypeError', message: 'no shelf' })
    await seen({ level: 'error', event: 'handler.failed', service: 'stock', method: 'take', error })
    await seen({ level: 'warn', event: 'breaker.opened', service: 'stock', method: 'take' })
    expect(warning).not.toHaveBeenCalled()
  })

  it('gets each failed attempt of a message, and its dead letter', async () => {
    const { app, seen } = await loggingApp()
    const mails = app.queue('mails')
    await mails.consume(() => Promise.reject(new Error('no route')), { retryDelaysMs: [1] })
    await mails.send({ to: 'private@example.com' }, { messageId: 'm1' })
    await seen({ event: 'message.failed', queue: 'mails', messageId: 'm1', attempt: 1 })
    await seen({ event: 'message.dead', queue: 'mails', messageId: 'm1', attempt: 2 })
  })

  it('gets outages, their end and a lost lock, but no lock that is closed', async () => {
    const { app, server, seen, records } = await loggingApp()
    await app.queue('mails').send('connects')
    await (await app.lock('released')).close()
    await app.lock('held', { ttlMs: 1_000 })
    server.faults.refuseConnections()
    await server.faults.dropConnections()
    await seen({ event: 'lock.lost', lock: 'held' })
    server.faults.acceptConnections()
    for (const engine of ['amqp', 'zookeeper'])
      for (const event of ['connection.lost', 'connection.restored']) await seen({ event, engine })
    await app.lock('held at the end')
    await app.locks.close()
    await app.close()
    expect(records.filter(({ event }) => event === 'lock.lost')).toHaveLength(1)
  })

  it('gets nothing after the application has closed, or failed to connect', async () => {
    const { logger, records } = recorder()
    await (await connect('static:', { logger })).close()
    await expect(connect('static:', { logger, registry: { nothing: 1 } })).rejects.toMatchObject({
      code: 'OPTION_UNKNOWN',
    })
    log('warning', {})
    expect(records).toEqual([])
  })

  it('must be a logger', async () => {
    await expect(connect('static:', { logger: {} })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })
})

describe('log records', () => {
  let recorded = recorder()
  let release = () => {}
  beforeEach(() => {
    vi.useFakeTimers()
    recorded = recorder()
    release = useLogger(recorded.logger)
  })
  afterEach(() => {
    release()
    vi.runAllTimers()
    vi.useRealTimers()
  })

  it('are limited for each event, and the dropped ones are counted', () => {
    for (let count = 0; count < 1_000; count++) log('transaction.recovered', { count })
    log('warning', {})
    expect(recorded.records).toHaveLength(11)
    vi.advanceTimersByTime(10_000)
    expect(recorded.records.at(-1)).toMatchObject({ suppressed: 'transaction.recovered', count: 990 })
    log('transaction.recovered', {})
    expect(recorded.records).toHaveLength(13)
  })

  it.each([
    'cannot reach postgres://shop:hunter2@db/shop',
    'amqp://shop:a/b@hunter2@rabbit',
    'redis://:hunter2@cache',
    'host=db password=hunter2 user=shop',
    'https://api/pay?access_token=hunter2&x=1',
    '{"password":"a hunter2"}',
    'Authorization: Bearer hunter2hunter2',
  ])('hide the secret in %s', (text) => {
    const error = Object.assign(new Error(text, { cause: new Error(text) }), { parameters: ['hunter2'] })
    log('warning', { problem: text, error })
    expect(recorded.records).toHaveLength(1)
    expect(JSON.stringify(recorded.records)).not.toContain('hunter2')
  })

  it('reach a logger once, however many applications use it', () => {
    const second = useLogger(recorded.logger)
    log('warning', {})
    second()
    second()
    log('warning', {})
    expect(recorded.records).toHaveLength(2)
  })

  it('survive a logger that throws', () => {
    const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(useLogger({ ...recorded.logger, warn: () => JSON.parse('') }))
    for (let count = 0; count < 2; count++) log('warning', {})
    expect(recorded.records).toHaveLength(2)
    expect(warning).toHaveBeenCalledOnce()
  })

  it('survive a logger that rejects', async () => {
    const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(useLogger({ ...recorded.logger, error: () => Promise.reject(new Error('disk full')) }))
    log('lock.lost', {})
    await Promise.resolve()
    expect(warning).toHaveBeenCalledWith(
      expect.stringContaining('disk full'),
      expect.objectContaining({ type: 'FenbuLogger' }),
    )
  })

  it('report transaction work that stays blocked once, and its end', () => {
    let problems = new Map([['events in orders wait', new Error('the broker is down')]])
    const check = stuckWorkLogger(() => problems)
    check()
    expect(recorded.records).toEqual([])
    for (let count = 0; count < 3; count++) check()
    problems = new Map()
    check()
    expect(recorded.records).toMatchObject([
      {
        event: 'transaction.stuck',
        problem: 'events in orders wait',
        error: { message: 'the broker is down' },
      },
      { event: 'transaction.recovered', problem: 'events in orders wait' },
    ])
  })
})
