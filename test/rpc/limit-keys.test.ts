import { expect, it } from 'vitest'
import { sharedSecrets } from '../../src/rpc/index.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const LIMITED = 'GOVERNANCE_LIMITED'
const secret = 'at least sixteen bytes'

it.each([
  ['the key of the call', false, undefined, ['sent', LIMITED, 'sent']],
  ['the principal of an authenticated caller', true, undefined, ['sent', LIMITED, LIMITED]],
  ['the key of a trusted caller', true, 'key', ['sent', LIMITED, 'sent']],
])("a provider's per-key limit counts by %s", async (_name, authenticates, limitBy, expected) => {
  const registry = new MemoryRegistry()
  const server = await serve(
    registry,
    authenticates ? { authenticate: sharedSecrets({ gateway: secret }) } : {},
  )
  const limit = { type: 'token-bucket', perSecond: 0.001, burst: 1, keysMax: 10 }
  await server.provide('sms', { send: () => 'sent' }, { limit, limitBy })
  const sms = callFrom(registry, authenticates ? { credentials: { name: 'gateway', secret } } : {}).service(
    'sms',
  )
  const send = (key) =>
    sms
      .with({ key: '客户'.repeat(5_000) + key })
      .send()
      .catch(({ code }) => code)
  expect([await send('1'), await send('1'), await send('2')]).toEqual(expected)
})
