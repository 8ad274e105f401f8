import { expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { gate } from '../rpc/fixture.ts'
import { fakeResolver } from './fake-resolver.ts'

const hostsOf = (list) => list.instances.map(({ host }) => host)

it.each([
  ['dns:a:1', ['127.0.0.2', '127.0.0.3']],
  [' DNS:a.:1 ', ['127.0.0.4']],
  ['dns://a:1, dns:///six:1', ['127.0.0.2', '127.0.0.3', '::1']],
  ['127.0.0.2:1,dns:a:1', ['127.0.0.2', '127.0.0.3']],
  ['dns:dual:1', ['127.0.0.1']],
  ['dns:missing:1,dns:[::1]:1', ['::1']],
  ['dns:1,a:1', ['a', 'dns']],
])('the addresses %j are the instances %j', async (addresses, hosts) => {
  fakeResolver({
    a: ['127.0.0.3', '127.0.0.2', '127.0.0.3'],
    'a.': ['127.0.0.4'],
    six: ['::1'],
    dual: ['::1', '127.0.0.1'],
  })
  await using registry = await openRegistry(`static:stock=${addresses}`)
  expect(hostsOf(await registry.watch('stock').ready())).toEqual(hosts)
})

it.each([
  ['static:stock=dns:stock', 'write host:port'],
  ['static:stock=dns://127.0.0.1/stock:1', 'without a DNS server'],
  ['dns:///stock:1', 'write static:service=dns:name:port'],
])('refuses %s', async (url, advice) => {
  await expect(openRegistry(url)).rejects.toThrow(advice)
})

it('resolves a name periodically, and keeps its addresses while that fails', async () => {
  const records = { a: ['127.0.0.2'] }
  fakeResolver(records)
  await using app = await connect('static:stock=dns:a:1', { registry: { verifyMs: 1, coalesceMs: 0 } })
  const lists = app.registry.watch('stock')[Symbol.asyncIterator]()
  await lists.next()

  records.a = undefined
  expect((await lists.next()).value).toMatchObject({ source: 'kept', instances: [{ host: '127.0.0.2' }] })
  expect(app.status.notes).toEqual([expect.stringContaining('the DNS lookup of a failed')])

  records.a = ['127.0.0.3']
  expect((await lists.next()).value).toMatchObject({ source: 'live', instances: [{ host: '127.0.0.3' }] })
  expect(app.status.notes).toEqual([])
})

it('starts although a name does not exist, and says so to its callers', async () => {
  fakeResolver({})
  await using app = await connect('static:stock=dns:typo:1')
  await expect(app.service('stock', { timeoutMs: 50_000 }).count()).rejects.toMatchObject({
    code: 'RPC_NO_INSTANCE',
    message: expect.stringContaining('ENOTFOUND typo'),
  })
})

it('shares the lookups of a name, and a silent one delays neither other services nor closing', async () => {
  const silent = gate()
  const lookups = fakeResolver({ a: ['127.0.0.2'], silent: silent.opened })
  const registry = await openRegistry('static:x=dns:a:1;y=dns:a:2;z=dns:silent:1;unused=dns:b:1', {
    verifyMs: 600_000,
  })
  const unanswered = registry.watch('z')
  await Promise.all([registry.watch('x').ready(), registry.watch('y').ready()])
  await registry.close()
  expect([lookups, unanswered.current]).toEqual([['silent', 'a'], undefined])
  silent.open()
})
