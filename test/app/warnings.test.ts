import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { warnOfAdvertisedAddress } from '../../src/rpc/server/advertised-address.ts'
import { startServer } from '../../src/testing/index.ts'

function warningsOf(type) {
  const problems = []
  const record = (warning) => warning.name === type && problems.push(warning.message)
  const spy = vi
    .spyOn(process, 'emitWarning')
    .mockImplementation((message, options) => record({ name: options?.type, message }))
  onTestFinished(() => spy.mockRestore())
  return problems
}

it('a caller learns that it has no registry, or that its static one lacks the service', async () => {
  await using server = await startServer({ only: ['mq'] })
  await using app = await connect({ mq: server.amqpUrl })
  await expect(app.invoke('stock', 'left', [])).rejects.toMatchObject({
    code: 'RPC_NO_INSTANCE',
    message: expect.stringContaining('this application has no registry'),
  })

  await using direct = await connect({ registry: `static:price=${new URL(server.amqpUrl).host}` })
  await expect(direct.invoke('stock', 'left', [])).rejects.toThrow('the static: URL does not list it')
})

describe('a provider', () => {
  it('without a registry causes one warning, and serves', async () => {
    const problems = warningsOf('FenbuNoRegistry')
    await using server = await startServer({ only: ['mq'] })
    await using app = await connect({ mq: server.amqpUrl })
    expect(problems).toEqual([])
    await app.provide('stock', { left: () => 3 })
    await app.provide('price', { of: () => 1 })
    const { address } = app.status.provider
    expect(problems).toEqual([expect.stringContaining(`on ${address}, but has no registry`)])

    await using direct = await connect({ mq: server.amqpUrl, registry: `static:stock=${address}` })
    await direct.provide('order', { buy() {} })
    expect(await direct.service('stock', { timeoutMs: 60_000 }).left()).toBe(3)
    expect(problems).toHaveLength(1)
  })

  it('with an address that contradicts its listener causes a warning, and registers it', async () => {
    const problems = warningsOf('FenbuAdvertisedAddress')
    await using app = await connect('static:', { provide: { advertiseHost: 'stock.invalid' } })
    const { registration } = await app.provide('stock', { left: () => 3 })
    expect(registration.instance.host).toBe('stock.invalid')
    expect(problems).toEqual([expect.stringContaining('the listener accepts only loopback')])
  })

  it.each([
    ['127.0.0.1', { advertiseHost: '192.0.2.1' }, 'accepts only loopback'],
    ['localhost', { advertiseHost: 'stock.invalid' }, 'accepts only loopback'],
    ['0.0.0.0', { advertiseHost: '0.0.0.0' }, 'is a wildcard'],
    ['::', { advertiseHost: '::' }, 'is a wildcard'],
    ['0.0.0.0', { advertiseHost: '192.0.2.1:7001' }, 'not a host name'],
    ['0.0.0.0', { advertiseHost: 'http://stock.invalid' }, 'not a host name'],
    ['::', { advertiseHost: '[2001:db8::1]' }, 'not a host name'],
    ['192.0.2.1', { advertiseHost: 'localhost' }, 'does not accept loopback'],
    ['0.0.0.0', { advertiseHost: '2001:db8::1' }, 'only IPv4'],
    ['127.0.0.1', { advertiseHost: '::1' }, 'only IPv4'],
    ['::1', { advertiseHost: '127.0.0.1' }, 'another loopback address'],
    ['0.0.0.0', { advertiseHost: '192.0.2.1', advertisePort: 7001 }, 'another port at each start'],
    ['127.0.0.1', {}, undefined],
    ['127.0.0.1', { advertiseHost: 'stock.localhost' }, undefined],
    ['0.0.0.0', { advertiseHost: '127.0.0.1' }, undefined],
    ['::', { advertiseHost: '192.0.2.1' }, undefined],
    ['192.0.2.1', { advertiseHost: '198.51.100.1', port: 7001, advertisePort: 17_001 }, undefined],
  ])('that listens on %s with %j has the problem: %s', (host, options, problem) => {
    const problems = warningsOf('FenbuAdvertisedAddress')
    warnOfAdvertisedAddress({ host, port: 7001 }, options)
    expect(problems).toEqual(problem === undefined ? [] : [expect.stringContaining(problem)])
  })
})
