import { describe, expect, it } from 'vitest'
import { rulesFromCode } from '../../src/governance/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { atEnd, callFrom, MemoryRegistry, serve } from './fixture.ts'

async function providing(versions, serverOptions = {}) {
  const registry = new MemoryRegistry()
  const server = await serve(registry, serverOptions)
  const provided = {}
  for (const given of versions) {
    const [version, tag] = given.split(' ')
    const options = { version, ...(tag && { metadata: { tag } }) }
    provided[version] = await server.provide('s', { version: () => version }, options)
  }
  return { registry, server, provided }
}

async function answersOf(proxy) {
  const answers = []
  for (let call = 0; call < 12; call++) answers.push(await proxy.version())
  return [...new Set(answers)].sort()
}

const EVERY_INSTANCE = { loadBalance: 'round-robin', local: 'balance' }

describe('a consumer without a version', () => {
  it('calls only the lowest major version, while one with * calls all', async () => {
    const { registry } = await providing(['10.0.0', '2.0.0', '2.1.0', '3.0.0-rc.1'])
    const client = callFrom(registry)
    const all = client.service('s', { ...EVERY_INSTANCE, version: '*' })
    expect(await answersOf(all)).toHaveLength(4)
    expect(await answersOf(client.service('s', EVERY_INSTANCE))).toEqual(['2.0.0', '2.1.0'])
    const answers = await client.broadcast('s', 'version')
    expect(answers.map(({ value }) => value).sort()).toEqual(['2.0.0', '2.1.0'])
  })

  it('moves on only when the last instance of that version has left the registry', async () => {
    const { registry, provided } = await providing(['1.0.0', '2.0.0', '3.0.0'])
    const proxy = callFrom(registry).service('s')
    expect(await answersOf(proxy)).toEqual(['1.0.0'])
    await provided['1.0.0'].registration.update({ state: 'draining' })
    await expect(proxy.version()).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
    await provided['1.0.0'].withdraw()
    expect(await answersOf(proxy)).toEqual(['2.0.0'])
    await provided['2.0.0'].registration.update({ weight: 0 })
    await expect(proxy.version()).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
  })

  it('does not fail over to another major version', async () => {
    const { registry } = await providing(['2.0.0'])
    const stopped = await serve(undefined)
    registry.list('s', stopped.address, { version: '1.0.0' })
    await stopped.drain({ timeoutMs: 0 })
    await expect(callFrom(registry).invoke('s', 'version')).rejects.toMatchObject({ code: 'RPC_UNREACHABLE' })
  })

  it('takes the lowest major version of its lane', async () => {
    const { registry } = await providing(['1.0.0 old', '2.0.0', '3.0.0 new', '4.0.0 new'])
    const proxy = callFrom(registry).service('s', EVERY_INSTANCE)
    expect(await answersOf(proxy)).toEqual(['2.0.0'])
    expect(await answersOf(proxy.with({ tag: 'new' }))).toEqual(['3.0.0'])
  })

  it.each([
    [{ version: '2' }, '2.0.0'],
    [{ weight: 100 }, '1.0.0'],
  ])('follows a rule to %o only as far as it names a version', async (target, version) => {
    const { registry } = await providing(['1.0.0', '2.0.0'])
    const rules = rulesFromCode({
      format: 1,
      rules: [{ side: 'consumer', service: 's', routing: [{ to: [target] }] }],
    })
    const proxy = callFrom(registry, { rules }).service('s', EVERY_INSTANCE)
    expect(await answersOf(proxy)).toEqual([version])
  })

  it('gets the lowest major version of a provider over HTTP and through a static list', async () => {
    const { server } = await providing(['1.1.0', '2.0.0', '1.2.0'], { http: { port: 0 } })
    const response = await fetch(`http://127.0.0.1:${server.httpAddress.port}/s/version`, { method: 'POST' })
    expect(await response.json()).toBe('1.2.0')

    const registry = await openRegistry(`static:s=127.0.0.1:${server.address.port}`)
    atEnd(() => registry.close())
    expect(await callFrom(registry).invoke('s', 'version')).toBe('1.2.0')
  })
})
