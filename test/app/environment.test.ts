import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { targetsOfEnvironment } from '../../src/app/engines/environment.ts'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/testing/index.ts'

describe('connect() without a URL', () => {
  it('reads FENBU_URL', async () => {
    vi.stubEnv('FENBU_URL', ' static:stock=127.0.0.1:1\n')
    await using app = await connect()
    expect(app.status.registry.url).toContain('stock')
  })

  it('lets the variable of a capability replace it, unless that is empty', () => {
    const url = 'fenbu://a'
    expect(
      targetsOfEnvironment({ FENBU_URL: url, FENBU_MQ_URL: 'amqp://b', FENBU_LOCK_URL: '' }),
    ).toMatchObject({
      coordination: url,
      registry: url,
      mq: 'amqp://b',
    })
    expect(targetsOfEnvironment({ FENBU_REGISTRY_URL: 'etcd://a,b redis://c' })).toEqual({
      registry: ['etcd://a,b', 'redis://c'],
    })
    expect(targetsOfEnvironment({ FENBU_MQ_URL: 'amqp://b' })).toEqual({ mq: 'amqp://b' })
  })

  it('says where options belong if they are passed first', async () => {
    await expect(connect({ logger: console })).rejects.toThrow('connect(undefined, { … })')
  })

  it('names the variables if none is set', async () => {
    vi.stubEnv('FENBU_URL', '')
    await expect(connect()).rejects.toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringContaining('FENBU_URL, FENBU_COORDINATION_URL'),
    })
  })
})

describe('app.health()', () => {
  it('stays ready in an outage unless the engine is required, and is not ready once it drains', async () => {
    const server = await startServer()
    onTestFinished(() => server.close())
    await using app = await connect({ coordination: server.url, mq: server.url })
    expect(app.health({ requires: ['coordination', 'registry', 'mq'] })).toEqual({
      live: true,
      ready: true,
      notes: [],
    })
    server.faults.refuseConnections()
    await server.faults.dropConnections()
    for (const engine of ['coordination', 'registry', 'mq'])
      await expect.poll(() => app.health({ requires: [engine] }).ready).toBe(false)
    expect(app.health()).toMatchObject({
      ready: true,
      notes: expect.arrayContaining([expect.stringMatching(/^mq/)]),
    })
    server.faults.acceptConnections()
    await app.drain()
    expect(app.health()).toMatchObject({ live: true, ready: false })
    await app.queue('after-drain').send('still works')
  })

  it('refuses to require an engine that the application lacks', async () => {
    await using app = await connect('static:')
    expect(() => app.health({ requires: ['mq'] })).toThrow(
      expect.objectContaining({ code: 'OPTION_INVALID' }),
    )
  })
})
