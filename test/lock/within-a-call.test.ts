import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/testing/index.ts'

interface Stock {
  take(): Promise<void>
}

it('waits for a lock no longer than the call that it is taken for', async () => {
  const server = await startServer({ only: ['coordination'] })
  onTestFinished(() => server.close())
  const app = await connect(server.url, { registry: { cacheFolder: false } })
  onTestFinished(() => app.close())
  const held = await app.lock('stock')
  let isBegun = false
  let ended: (reason: unknown) => void = () => {}
  const waiting = new Promise((resolve) => {
    ended = resolve
  })
  await app.provide<Stock>('stock', {
    async take() {
      isBegun = true
      await app.lock('stock', { timeoutMs: 3_600_000 }).catch(ended)
    },
  })
  const stock = app.service<Stock>('stock', { timeoutMs: 100 })
  // On a busy machine the deadline may pass before the handler begins. It does not matter here whether the caller sees
  // its own deadline or the handler's error first.
  while (!isBegun) await stock.take().catch(() => {})
  expect(await waiting).toBeInstanceOf(Error)
  expect(held.isHeld()).toBe(true)
})
