import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/index.ts'
import { startProxySql } from '../interop/proxy-sql.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { describeLocks } from './contract.ts'
import { describeMysqlLocks, describeMysqlSettings } from './mysql-cases.ts'
import { behindProxySql, MYSQL_VERSIONS, privateServer } from './mysql-servers.ts'

const fencing = (start) => async () => ({ ...(await start()), fences: true, keepsOrder: true })

describe.each(MYSQL_VERSIONS)('with a server of version %s', (version) => {
  const newDatabase = privateServer('conda', [], version)
  describeLocks(`MySQL ${version}`, fencing(newDatabase))
  describeMysqlLocks(`MySQL ${version}`, newDatabase)
  describeMysqlSettings(`MySQL ${version}`, newDatabase)
})

describe('with a proxy that splits reads', () => {
  describeLocks('MariaDB behind ProxySQL', fencing(behindProxySql(sharedMariaDb)))
})

it('an idle application sends no more statements to MariaDB than to PostgreSQL', async () => {
  const proxy = await startProxySql((await sharedMariaDb()).url)
  const start = async (url) => {
    const app = await connect(url, { timeoutMs: 60_000 })
    onTestFinished(() => app.close())
    await (await app.lock('sku')).close()
    await app.registry.register({ service: 'order', host: '127.0.0.1', port: 7001 })
    await Promise.all(['order', 'stock'].map((service) => app.registry.watch(service).ready()))
  }
  await Promise.all([proxy.url, (await sharedPostgres()).url].map(start))

  const query = vi.spyOn(pg.Client.prototype, 'query')
  onTestFinished(() => query.mockRestore())
  proxy.statements.length = 0
  await expect.poll(() => query.mock.calls.length).toBeGreaterThanOrEqual(50)
  // The periods of the two applications do not begin together, so each periodic task may have run once more.
  expect(proxy.statements.length).toBeLessThanOrEqual(query.mock.calls.length + 8)
})
