import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/coordination/internal.ts'
import { openRegistry, type Registry } from '../../src/registry/index.ts'
import { refusedAddress } from '../free-port.ts'

/** The server is unreachable and calls time out after an hour, so the tests pass only if closing ends them at once. */
async function neverReached(): Promise<Registry> {
  const url = `zookeeper://${await refusedAddress()}`
  const coordination = connect(url, { callTimeoutMs: 3_600_000 })
  onTestFinished(() => coordination.close())
  return openRegistry(url, { coordination })
}

describe('a registry that was never reached', () => {
  it('closes at once while a watch and a registration are pending', async () => {
    const registry = await neverReached()
    registry.watch('order')
    const registered = registry.register({ service: 'order', host: '127.0.0.1', port: 7001 })
    const ended = Promise.allSettled([registered])
    await registry.close()
    expect(await ended).toMatchObject([{ reason: { code: 'REGISTRY_DEREGISTERED' } }])
  })

  it('rejects ready() at once when its watch is closed', async () => {
    const registry = await neverReached()
    const watch = registry.watch('order')
    const ready = watch.ready({ timeoutMs: 3_600_000 })
    watch.close()
    await expect(ready).rejects.toMatchObject({ code: expect.stringMatching(/^REGISTRY_/) })
    await registry.close()
  })

  it('fails a pending request with REGISTRY_CLOSED', async () => {
    const registry = await openRegistry(`zookeeper://${await refusedAddress()}`)
    const listed = registry.services({ timeoutMs: 3_600_000 })
    await Promise.all([registry.close(), expect(listed).rejects.toMatchObject({ code: 'REGISTRY_CLOSED' })])
  })
})
