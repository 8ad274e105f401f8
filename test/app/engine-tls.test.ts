import { describe, expect, it } from 'vitest'
import { resolveEngineTls } from '../../src/app/engine-tls.ts'
import { resolveConnectOptions } from '../../src/app/options.ts'
import { resolveTargets } from '../../src/app/targets.ts'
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
      await expect(connect(url, { tls: FIRST })).rejects.toMatchObject(refusal('applies to no URL'))
    },
  )

  it('reaches each URL that takes it, and leaves a database its own parameters', () => {
    const session = `postgres://${AT}/shop?sslmode=disable`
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
      { registry: `rediss://${AT}`, mq: `amqps://${AT}` },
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
      mq: `amqp://${AT}`,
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
  await expect(connecting).rejects.toMatchObject(refusal('tls applies only to'))
})

it('a registry refuses tls beside a client', async () => {
  const opening = openRegistry(TREE, { tls: FIRST, coordination: { onState() {} } })
  await expect(opening).rejects.toMatchObject(refusal('give it to that client'))
})
