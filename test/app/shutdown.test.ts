import { readFileSync } from 'node:fs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { gate } from '../rpc/fixture.ts'

interface Stock {
  take(): Promise<number>
  report(): Promise<unknown>
}

const pem = (name: string): string =>
  readFileSync(new URL(`../host/certificates/${name}`, import.meta.url), 'utf8')
const ca = pem('ca.crt')
const MUTUAL_TLS = {
  provide: { tls: { ca, cert: pem('server.crt'), key: pem('server.key'), requireClientCertificate: true } },
  consume: { tls: { ca, cert: pem('client.crt'), key: pem('client.key') } },
}

/** An application with a backlog, one running message handler and one call in flight, which both wait for `hold`. */
async function busyApp(options: Parameters<typeof connect>[1]) {
  const server = await startServer()
  onTestFinished(() => server.close())
  const app = await connect(server.url, options)
  onTestFinished(() => app.close())
  const [hold, calling, handling] = [gate(), gate(), gate()]
  const useEverything = async (): Promise<number> => {
    await hold.opened
    const lease = await app.lock('stock', { timeoutMs: 60_000 })
    await lease.close()
    await app.ids('order')
    await app.queue('audit').send('taken')
    return await stock.take()
  }
  await app.provide('stock', {
    take: () => 1,
    report() {
      calling.open()
      return useEverything()
    },
  })
  const stock = app.service<Stock>('stock', { timeoutMs: 60_000 })
  const orders = app.queue<number>('orders')
  await Promise.all([0, 1, 2, 3].map((n) => orders.send(n)))
  const results: unknown[] = []
  const handle = async (n: number): Promise<void> => {
    handling.open()
    results.push([n, await useEverything().catch((error) => error)])
  }
  await orders.consume(handle, { prefetch: 3 })
  const report = stock.report()
  await Promise.all([calling.opened, handling.opened])
  const draining = async (): Promise<void> => {
    for await (const list of app.registry.watch('stock')) if (list.instances[0]?.state === 'draining') return
  }
  return { server, app, hold, report, results, draining }
}

describe('an application that is closed', () => {
  it.each([
    ['in process', {}],
    ['over mutual TLS', MUTUAL_TLS],
  ])(
    'starts no message, and work in flight keeps its locks, ids, broker and own services (%s)',
    async (_how, options) => {
      const { app, hold, report, results, draining } = await busyApp(options)
      const closed = app.close()
      await draining()
      hold.open()
      expect(await report).toBe(1)
      await closed
      expect(results).toEqual([[0, 1]])
    },
  )

  it('refuses other callers, over RPC and HTTP, while its own work finishes', async () => {
    const { app, hold, report, draining } = await busyApp({ provide: { http: {} } })
    const { address, http } = app.status.provider!
    const other = await connect(`static:stock=${address}`)
    onTestFinished(() => other.close())
    const take = (): Promise<unknown> =>
      other
        .service<Stock>('stock')
        .take()
        .catch(({ code }) => code)
    const post = async (): Promise<number> => {
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '[]' }
      return (await fetch(`http://${http}/stock/take`, request)).status
    }
    expect([await take(), await post()]).toEqual([1, 200])
    const closed = app.close()
    await draining()
    await expect.poll(take).toBe('RPC_DRAINING')
    expect(await post()).toBe(503)
    hold.open()
    await Promise.all([report, closed])
  })
})
