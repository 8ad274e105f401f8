// The cells of the table `logins` whose engines need a configuration of their own.
import { expect, it, onTestFinished } from 'vitest'
import { openRegistry } from '../../src/registry/index.ts'
import { startRealConsul } from '../interop/real-consul.ts'
import { enableEtcdAuth, startRealEtcd } from '../interop/real-etcd.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { recordWarnings } from '../workflow/setup.ts'

async function urlOf(starting) {
  const engine = await starting
  onTestFinished(() => engine.stop())
  return engine.url
}

const WRONG_URLS = {
  etcd: async () => (await enableEtcdAuth(await urlOf(startRealEtcd()))).replace('secret', 'typo'),
  Consul: async () => (await urlOf(startRealConsul({ token: 'root' }))).replace('//', '//typo@'),
  PgBouncer: async () => `${await urlOf(startRealPgBouncer((await sharedPostgres()).url))}_typo`,
}

it.each([
  ['etcd', /authentication failed/],
  ['Consul', /ACL not found/],
  ['PgBouncer', /does not exist/],
])("a registry's watch warns of a login that %s refuses", async (engine, reason) => {
  const url = await WRONG_URLS[engine]()
  const warnings = recordWarnings()
  await using registry = await openRegistry(url)
  registry.watch('orders')

  await expect
    .poll(() => warnings.mock.calls)
    .toContainEqual([expect.stringMatching(reason), { type: 'FenbuConnection' }])
  await expect.poll(() => registry.status().problem).toMatch(reason)
})
