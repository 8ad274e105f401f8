import { expect, onTestFinished, test } from 'vitest'
import { withoutCredentials } from '../../src/platform/base/index.ts'
import { startRealNacos } from '../interop/real-nacos.ts'
import { sharedConsul, sharedEtcd, sharedRedis } from '../interop/shared-engines.ts'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

const ORDERS = Number(process.env['FENBU_SHOP_ORDERS'] ?? 20)

test.each([
  ['Redis', sharedRedis],
  ['etcd', sharedEtcd],
  ['Consul', sharedConsul],
  ['Nacos', startRealNacos],
])(
  'the shop sells with its registry on %s while providers are killed, and passes its audit',
  async (_name, shared) => {
    const [{ url, stop }, folder] = [await shared(), await shopFolder()]
    onTestFinished(() => folder.remove())
    if (stop) onTestFinished(stop)
    const ended = await runShop(
      folder.path,
      '--engines',
      url,
      '--orders',
      String(ORDERS),
      '--exit',
      '--seed',
      '11',
    ).ended
    expect(ended.code, ended.stdout).toBe(0)
    expect(ended.stdout).toContain(`the registry is at ${withoutCredentials(url)}`)
    expect(lastLine(ended)).toMatchObject({ orders: ORDERS, accepted: ORDERS })
    await expectAuditPasses(folder.path, ORDERS)
  },
)
