// A decision log or a lock engine that refuses gives its reason in the message, and not only in the cause.
import { expect, it } from 'vitest'
import { connect as connectLocks } from '../../src/lock/index.ts'
import { FaultProxy } from '../../src/testing/index.ts'
import { connect } from '../../src/transaction/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { closing } from '../sql/clients/databases.ts'
import { openPgPool } from './pools.ts'

it('a commit that finds the decision log down does not blame the application', async () => {
  const urls = await Promise.all([1, 2, 3].map(async () => (await sharedPostgres()).url))
  const log = new URL(urls[0])
  const proxy = await closing(FaultProxy.open({ host: log.hostname, port: Number(log.port) }))
  log.port = String(proxy.address.port)
  const orders = await openPgPool({ connectionString: urls[1] })
  const stock = await openPgPool({ connectionString: urls[2] })
  const transactions = await closing(connect({ log: log.href, databases: { orders, stock }, leaseMs: 2_000 }))

  const running = transactions.run(async (tx) => {
    for (const pool of [orders, stock]) await (await tx.use(pool)).query('create table item (id int)')
    proxy.refuseConnections()
    await proxy.dropConnections()
    await expect.poll(() => transactions.problems).toContainEqual(expect.stringMatching(/^decisions wait/))
  })
  await expect(running.finally(() => proxy.acceptConnections())).rejects.toMatchObject({
    code: 'TX_ABORTED',
    message: expect.stringContaining('rolled back: the decision log cannot be written: '),
  })
})

it('a lock on a read-only database says so', async () => {
  const { url } = await sharedPostgres()
  await (await closing(connectLocks(url))).ready()
  const locks = await closing(connectLocks(`${url}?options=-c%20default_transaction_read_only%3Don`))

  await expect(locks.lock('stock')).rejects.toMatchObject({
    code: 'LOCK_UNREACHABLE',
    message: expect.stringContaining('read-only'),
  })
})
