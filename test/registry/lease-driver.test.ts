import { expect, it, onTestFinished, vi } from 'vitest'
import { LeaseDriver } from '../../src/registry/leased/lease-driver.ts'

it('renews a record, ahead of other requests, while the probe of another shard fails', async () => {
  const store = {
    url: 'test:',
    probe: vi.fn(async () => {}),
    put: async () => {},
    isStored: async () => true,
    renew: vi.fn(async () => true),
    close: async () => {},
  }
  const driver = new LeaseDriver(store, { sessionTimeoutMs: 30, verifyMs: 60_000 })
  onTestFinished(() => driver.close())
  const [instance, { signal }] = [{ id: 'a', service: 'order' }, new AbortController()]
  const record = driver.record(instance)
  await record.repair(instance, signal)
  store.probe.mockRejectedValue(new Error('the shard is down'))
  await new Promise((resolve) => driver.onState(() => driver.state === 'down' && resolve()))
  await record.repair(instance, signal)
  expect(store.renew.mock.calls).toEqual([[instance, expect.objectContaining({ isRenewal: true })]])
})
