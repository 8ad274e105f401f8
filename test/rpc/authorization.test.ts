import { describe, expect, it, vi } from 'vitest'
import { FenbuError } from '../../src/platform/base/index.ts'
import { type Authorize, type CallHead, sharedSecrets } from '../../src/rpc/index.ts'
import { atEnd, callFrom, MemoryRegistry, serve } from './fixture.ts'
import { RawClient } from './raw-client.ts'

const SECRETS = { reader: 'the secret of the reader', writer: 'the secret of the writer' }

describe('authorize', () => {
  it('gets the principal and the method of each call, and decides for each method', async () => {
    const registry = new MemoryRegistry()
    const heads: CallHead[] = []
    const authorize = (head: CallHead): boolean => {
      heads.push(head)
      return head.principal === 'writer' || head.method === 'read'
    }
    const server = await serve(registry, { authenticate: sharedSecrets(SECRETS), authorize })
    const write = vi.fn(() => 'written')
    await server.provide('book', { read: () => 'read', write }, { version: '1.2.0', group: 'blue' })
    const as = (name: keyof typeof SECRETS) =>
      callFrom(registry, { credentials: { name, secret: SECRETS[name] } })
    const options = { group: 'blue', metadata: { tenant: 'a' } }
    expect(await as('reader').invoke('book', 'read', [], options)).toBe('read')
    expect(await as('writer').invoke('book', 'write', [], options)).toBe('written')
    await expect(as('reader').invoke('book', 'write', [], options)).rejects.toMatchObject({
      code: 'RPC_UNAUTHORIZED',
      outcome: 'not-executed',
      message: expect.stringContaining('"reader" may not call book.write'),
    })
    expect(write).toHaveBeenCalledTimes(1)
    const { principal, service, method, group, version, metadata } = heads[0]!
    expect({ principal, service, method, group, version, metadata }).toMatchObject({
      principal: 'reader',
      service: 'book',
      method: 'read',
      group: 'blue',
      version: '1.2.0',
      metadata: { tenant: 'a' },
    })
  })

  it('is asked once: a refusal is an answer, and no other instance is tried', async () => {
    const registry = new MemoryRegistry()
    const authorize = vi.fn(() => false)
    for (let i = 0; i < 3; i++) {
      const server = await serve(registry, { authorize })
      await server.provide('book', { read: () => 'read' }, { idempotent: ['read'] })
    }
    const call = callFrom(registry).invoke('book', 'read')
    await expect(call).rejects.toMatchObject({ code: 'RPC_UNAUTHORIZED' })
    expect(authorize).toHaveBeenCalledTimes(1)
  })

  it('is asked before the arguments are decoded', async () => {
    const server = await serve(undefined, { authorize: () => false })
    await server.provide('echo', { echo: (text: string) => text })
    const client = await RawClient.greeted(server.address)
    client.call(1, { args: Uint8Array.of(0xc1) })
    expect(await client.frame('ERROR', 1)).toMatchObject({
      flags: 0,
      fields: { code: 'RPC_UNAUTHORIZED', outcome: 0 },
    })
    expect(server.inFlight).toBe(0)
  })

  it.each<[string, () => unknown]>([
    ['a promise instead of a boolean', async () => true],
    [
      'a promise that fails',
      async () => {
        throw new FenbuError('BOOK_CLOSED', 'not-executed', 'too late')
      },
    ],
    ['what is merely true enough', () => 'yes'],
    ['nothing', () => undefined],
  ])('refuses the call if it answers %s', async (_what, authorize) => {
    const registry = new MemoryRegistry()
    const server = await serve(registry, { authorize: authorize as Authorize })
    await server.provide('book', { read: () => 'read' })
    const call = callFrom(registry).invoke('book', 'read')
    await expect(call).rejects.toMatchObject({ code: 'RPC_UNAUTHORIZED' })
  })

  it('that throws sends a typed reason to the caller, and hides any other', async () => {
    const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    atEnd(() => warned.mockRestore())
    const registry = new MemoryRegistry()
    const server = await serve(registry, {
      authorize: ({ method }) => {
        if (method === 'read') throw new FenbuError('BOOK_CLOSED', 'not-executed', 'the library is closed')
        throw new Error('password=hunter2')
      },
    })
    await server.provide('book', { read: () => 'read', write: () => 'written' })
    const client = callFrom(registry)
    const told = (method: string): Promise<unknown> =>
      client.invoke('book', method).catch((error: unknown) => error)
    expect(await told('read')).toMatchObject({
      code: 'RPC_UNAUTHORIZED',
      message: expect.stringContaining('the library is closed'),
    })
    expect(String(await told('write'))).not.toContain('hunter2')
    expect(warned).toHaveBeenCalled()
  })
})
