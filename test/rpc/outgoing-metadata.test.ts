import { expect, it } from 'vitest'
import { addMetadataWith } from '../../src/platform/async-context/internal.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { callFrom, MemoryRegistry, serve } from './fixture.ts'

const TOO_LARGE = { large: 'x'.repeat(100_000) }

let services = 0

/** A service that returns the metadata of its calls. A source cannot be removed, so these apply only to that service. */
async function serviceWith(...sources) {
  const name = `hooked-${++services}`
  for (const source of sources) addMetadataWith((call) => (call.service === name ? source(call) : undefined))

  const registry = new MemoryRegistry()
  const received = []
  await (await serve(registry)).provide(name, {
    async metadata() {
      received.push({ ...currentCall().metadata })
    },
    async fail() {
      throw new Error('sold out')
    },
  })
  return { service: callFrom(registry).service(name), received }
}

it('the provider gets the entries of every source beside those of the caller', async () => {
  const { service, received } = await serviceWith(
    ({ method, metadata }) => ({ required: { seen: `${method} of ${metadata.tenant}` } }),
    () => ({ hints: { hint: 'yes' } }),
  )
  await service.with({ metadata: { tenant: 'ada' } }).metadata()
  expect(received).toMatchObject([{ tenant: 'ada', seen: 'metadata of ada', hint: 'yes' }])
})

it('a hint that is too large is left out, and a required entry fails the call', async () => {
  const hinted = await serviceWith(() => ({ required: { needed: 'yes' }, hints: TOO_LARGE }))
  await hinted.service.metadata()
  expect(hinted.received).toEqual([{ needed: 'yes' }])

  const required = await serviceWith(() => ({ required: TOO_LARGE }))
  await expect(required.service.metadata()).rejects.toMatchObject({ code: 'RPC_METADATA_INVALID' })
  expect(required.received).toEqual([])
})

it('a source that throws refuses the call before it is sent', async () => {
  const refusal = new Error('refused')
  const { service, received } = await serviceWith(() => {
    throw refusal
  })
  await expect(service.metadata()).rejects.toBe(refusal)
  expect(received).toEqual([])
})

it('every source learns of a failed call, and not of a successful one', async () => {
  const failures = []
  const source = (name) => (call) => ({ failed: () => failures.push(`${name} ${call.method}`) })
  const { service } = await serviceWith(source('first'), source('second'))
  await service.metadata()
  await expect(service.fail()).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
  expect(failures).toEqual(['first fail', 'second fail'])
})
