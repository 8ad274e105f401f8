import { describe, expect, it } from 'vitest'
import { resolveEngineTls } from '../../src/app/engines/engine-tls.ts'
import { resolveTargets } from '../../src/app/engines/targets.ts'
import { resolveConnectOptions } from '../../src/app/options.ts'
import { connect } from '../../src/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { connect as connectSessions } from '../../src/session/index.ts'

const FIRST = { serverName: 'first' }
const SECOND = { serverName: 'second' }
const AT = '127.0.0.1:1'
const TREE = `zookeeper://${AT}`

function tlsOf(to, options) {
  const targets = resolveTargets(to)
  const tlsFor = resolveEngineTls(targets, resolveConnectOptions(options))
  return (target) => tlsFor(target, targets[target]).tls
}

const refusal = (text) => ({ code: 'OPTION_INVALID', message: expect.stringContaining(text) })

describe('one tls for all engines', () => {
  it.each([
    [{ mq: `amqp://shop:secret@${AT}` }, `amqp://${AT}; write amqps:`],
    [{ lock: `redis://:secret@${AT}` }, 'write rediss:'],
    [{ limits: `valkey://${AT}` }, 'write valkeys:'],
    [{ registry: [TREE, `redis://${AT}`] }, 'write rediss:'],
    [{ ids: `mysql://${AT}/shop` }, 'put the TLS parameters'],
    [{ session: `postgres://${AT}/shop` }, 'put the TLS parameters'],
  ])('is refused beside the unencrypted %j', async (target, remedy) => {
    const connecting = connect({ coordination: TREE, ...target }, { tls: FIRST })
    await expect(connecting).rejects.toMatchObject(refusal(remedy))
  })

  it.each([`postgres://${AT}/shop`, `fenbu://${AT}`])(
    'is refused beside the decision log %s',
    async (log) => {
      const connecting = connect(TREE, { tls: FIRST, transactions: { log, databases: {} } })
      await expect(connecting).rejects.toMatchObject(refusal('does not encrypt the connection'))
    },
  )

  it.each([`static:order=${AT}`, `postgres://${AT}/shop?sslmode=require`])(
    'is refused if the only URL is %s',
    async (url) => {
      await expect(connect(url, { tls: FIRST })).rejects.toMatchObject(
        refusal('applies to no URL, so remove it'),
      )
    },
  )

  const beside = (session) => () => tlsOf({ coordination: TREE, session }, { tls: FIRST })
  it.each([
    [
      'mysql',
      ['ssl-mode=DISABLED', 'ssl=false', 'useSSL=false', 'ssl-mode=PREFERRED', 'ssl=0', 'sslx=1'],
      ['ssl-mode=REQUIRED', 'ssl=true', 'ssl={}', 'sslaccept=strict'],
    ],
    [
      'postgres',
      ['sslmode=disable', 'sslmode=prefer', 'sslmode=allow', 'ssl=0', 'ssl=true&sslmode=disable'],
      ['sslmode=require', 'sslmode=no-verify', 'ssl=true'],
    ],
  ])('is accepted beside %s only if the URL requires TLS', (scheme, optional, required) => {
    for (const query of optional)
      expect(beside(`${scheme}://${AT}/shop?${query}`), query).toThrow('does not encrypt')
    for (const query of required) expect(beside(`${scheme}://${AT}/shop?${query}`), query).not.toThrow()
  })

  it('reaches each URL that takes it, and leaves a database its own parameters', () => {
    const session = `postgres://${AT}/shop?sslmode=require`
    const of = tlsOf(
      { coordination: TREE, lock: `rediss://${AT}`, ids: `rediss://${AT}`, mq: `amqps://${AT}`, session },
      { tls: FIRST },
    )
    expect(['registry', 'lock', 'ids', 'mq', 'session'].map(of)).toEqual([
      FIRST,
      FIRST,
      FIRST,
      FIRST,
      undefined,
    ])
  })

  it('gives way to registry.tls for the URL of the registry', () => {
    const of = tlsOf(
      { registry: `rediss://${AT}`, mq: 'amqps://127.0.0.1:2' },
      { tls: FIRST, registry: { tls: SECOND } },
    )
    expect(['registry', 'lock', 'limits', 'session', 'mq'].map(of)).toEqual([
      SECOND,
      SECOND,
      SECOND,
      SECOND,
      FIRST,
    ])
  })
})

describe('tls by target', () => {
  it('reaches the named targets and those with the same URL', () => {
    const to = {
      coordination: `fenbu://${AT}`,
      lock: `rediss://${AT}`,
      ids: `rediss://${AT}`,
      mq: 'amqp://127.0.0.1:2',
    }
    const of = tlsOf(to, { tls: { coordination: FIRST, lock: SECOND } })
    expect(['registry', 'kv', 'session', 'ids', 'mq'].map(of)).toEqual([
      FIRST,
      FIRST,
      FIRST,
      SECOND,
      undefined,
    ])
  })

  it.each([
    ['fenbu://one', 'fenbu://shop:secret@ONE:7430/shop', FIRST],
    ['zookeeper://one:7430,two:7430/shop', 'fenbu://two', FIRST],
    ['fenbu://one', 'fenbu://one:7431', undefined],
    ['fenbu://one', 'fenbu://two', undefined],
  ])('of %s reaches %s only on the same host and port', (coordination, mq, tls) => {
    expect(tlsOf({ coordination, mq }, { tls: { coordination: FIRST } })('mq')).toEqual(tls)
  })

  it('is refused beside an unencrypted connection to the same server', () => {
    const tls = { coordination: FIRST }
    expect(() => tlsOf({ coordination: TREE, mq: `amqp://${AT}` }, { tls })).toThrow(
      'same server; write amqps:',
    )
    expect(() => tlsOf(TREE, { tls, transactions: { log: `${TREE}/log`, databases: {} } })).toThrow(
      'same server; pass a client',
    )
  })

  it.each([
    [{ tls: { mq: FIRST } }, refusal('tls.mq does not encrypt')],
    [{ tls: { kv: FIRST } }, refusal('tls.kv applies to no URL')],
    [{ tls: { registry: FIRST }, registry: { tls: SECOND } }, refusal('not both')],
    [{ tls: { coordination: FIRST, ca: 'text' } }, { code: 'OPTION_UNKNOWN' }],
  ])('refuses %j', async (options, error) => {
    await expect(connect({ coordination: TREE, mq: `amqp://${AT}` }, options)).rejects.toMatchObject(error)
  })
})

it.each([
  [`redis://${AT}`, { tls: FIRST }],
  [`postgres://${AT}/shop`, { tls: FIRST }],
  [`redis://${AT}`, { tls: FIRST, takeOver: { from: `rediss://${AT}` } }],
  [`rediss://${AT}`, { takeOver: { from: `redis://${AT}`, tls: FIRST } }],
])('sessions on %s refuse %j', async (url, options) => {
  const connecting = connectSessions(url, { namespace: 'shop', ...options })
  await expect(connecting).rejects.toMatchObject(refusal('rediss: URLs, so remove it'))
})

it('sessions with tls refuse an unencrypted URL for their takeover', async () => {
  const options = { namespace: 'shop', tls: FIRST, takeOver: { from: `redis://:secret@${AT}` } }
  await expect(connectSessions(`rediss://${AT}`, options)).rejects.toMatchObject(refusal('takeOver.from'))
})

it('a registry refuses tls beside a client', async () => {
  const opening = openRegistry(TREE, { tls: FIRST, coordination: { onState() {} } })
  await expect(opening).rejects.toMatchObject(refusal('give it to that client'))
})
