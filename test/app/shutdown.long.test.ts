import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { openSqlite } from '../../src/transaction/index.ts'
import { gate } from '../rpc/fixture.ts'

interface Stock {
  take(): Promise<number>
  report(): Promise<unknown>
}

const pem = (name: string): string =>
  readFileSync(new URL(`../platform/host/certificates/${name}`, import.meta.url), 'utf8')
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

  it('refuses other callers, and closes its HTTP port, while its own work finishes', async () => {
    const { app, hold, report, draining } = await busyApp({ provide: { http: {} } })
    const { address, http } = app.status.provider!
    const other = await connect(`static:stock=${address}`)
    onTestFinished(() => other.close())
    const take = (): Promise<unknown> =>
      other
        .service<Stock>('stock')
        .take()
        .catch(({ code }) => code)
    const post = async (): Promise<unknown> => {
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '[]' }
      return await fetch(`http://${http}/stock/take`, request).then(
        ({ status }) => status,
        ({ cause }) => cause.code,
      )
    }
    expect([await take(), await post()]).toEqual([1, 200])
    const closed = app.close()
    await draining()
    await expect.poll(take).toBe('RPC_DRAINING')
    await expect.poll(post).toBe('ECONNREFUSED')
    hold.open()
    await Promise.all([report, closed])
  })
})

/** An application with a database, and a function that uses its broker, locks, ids and own service. */
async function appWithClients(options = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'fenbu-shutdown-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const shop = await openSqlite(`sqlite:${join(directory, 'shop.db')}`)
  onTestFinished(() => shop.close())
  const server = await startServer()
  onTestFinished(() => server.close())
  const transactions = { log: `sqlite:${join(directory, 'log.db')}`, databases: { shop } }
  const app = await connect(server.url, { transactions, ...options })
  onTestFinished(() => app.close())
  await app.provide('stock', { take: () => 1 })
  const stock = app.service<Stock>('stock', { timeoutMs: 60_000 })
  const ids = await app.ids('order')
  const useClients = async (): Promise<number> => {
    await (await app.lock('sku', { timeoutMs: 60_000 })).close()
    await app.queue('audit').send(String(ids.next()))
    return await stock.take()
  }
  return { server, app, useClients }
}

describe('the work of an application', () => {
  it('ends before the drain does, and keeps its clients: a transaction', async () => {
    const { app, useClients } = await appWithClients({ drainTimeoutMs: 600_000 })
    const [started, hold] = [gate(), gate()]
    const events = []
    void app.transaction(async () => {
      started.open()
      await hold.opened
      events.push(await useClients().catch((error) => error))
    })
    await started.opened
    const drained = app.drain().then(() => events.push('drained'))
    const closed = app.close()
    for await (const list of app.registry.watch('stock')) if (list.instances[0]?.state !== 'up') break
    hold.open()
    await Promise.all([drained, closed])
    expect(events).toEqual([1, 'drained'])
  })

  it('keeps its clients and own services between the drain and the close', async () => {
    const { app, useClients } = await appWithClients()
    await app.drain()
    expect(await useClients()).toBe(1)
  })

  it('gets the result of lead during the drain and after it', async () => {
    const { app } = await appWithClients()
    const [started, hold] = [gate(), gate()]
    const results = []
    await app.queue('jobs').consume(async () => {
      started.open()
      await hold.opened
      results.push(await app.locks.lead('job', async () => 'in a handler'))
    })
    await app.queue('jobs').send(1)
    await started.opened

    const drained = app.drain()
    hold.open()
    await drained
    results.push(await app.locks.lead('job', async () => 'after the drain'))
    expect(results).toEqual(['in a handler', 'after the drain'])
  })

  it('ends a term before the clients close, and fails lead only after the last leader has finished', async () => {
    const { app, server, useClients } = await appWithClients()
    await using other = await connect(server.url)
    const held = await other.lock('standby')
    const [elected, standbyWork] = [gate(), vi.fn()]
    const events = []
    const work = async (term) => {
      elected.open()
      await once(term.signal, 'abort')
      await held.close()
      events.push(await useClients())
    }
    // A rejection at the top level of a program would end it before the close.
    const leading = [app.locks.lead('job', work), app.locks.lead('standby', standbyWork)].map((lead) =>
      lead.catch(({ code }) => events.push(code)),
    )
    await elected.opened

    await app.close()
    await Promise.all(leading)
    expect(events).toEqual([1, 'LOCK_CLOSED', 'LOCK_CLOSED'])
    expect(standbyWork).not.toHaveBeenCalled()
  })

  it.each([
    ['connect', { drainTimeoutMs: 0 }, undefined],
    ['close', { drainTimeoutMs: 600_000 }, { timeoutMs: 0 }],
  ])('is abandoned after the drain time of %s', async (_where, options, closeOptions) => {
    const { app } = await appWithClients({ ...options, mq: { drainTimeoutMs: 600_000 } })
    const hold = gate()
    const signals = []
    const work = ({ signal }) => {
      signals.push(signal)
      return hold.opened
    }
    await app.provide('slow', { work: () => work(currentCall()) })
    await app.queue('slow').consume((_body, context) => work(context))
    await app.queue('slow').send(1)
    const running = Promise.allSettled([
      app.service('slow', { timeoutMs: 600_000 }).work(),
      app.locks.lead('leader', work, { ttlMs: 40_000 }),
      app.lock('holder').then(work),
      app.transaction(() => work({ signal: AbortSignal.abort() })),
    ])
    await expect.poll(() => signals).toHaveLength(5)

    await app.close(closeOptions)
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, true, true, true, true])
    hold.open()
    await running
    await app.transactions.close()
  })

  it('has a drain time that is validated, and a close that may be an event listener', async () => {
    const invalid = expect.objectContaining({ code: 'OPTION_INVALID' })
    await expect(connect('static:', { drainTimeoutMs: -1 })).rejects.toEqual(invalid)
    const app = await connect('static:')
    expect(() => app.close({ timeoutMs: '5s' })).toThrow(invalid)
    await expect(app.close('SIGTERM')).resolves.toBeUndefined()
  })
})
