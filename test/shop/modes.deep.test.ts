import { expect, onTestFinished, test } from 'vitest'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

/** Sagas between services are what all other tests use; xa is in `engines.interop`, `cluster.deep` and `databases.deep`. */
test.each([
  [
    'message',
    'services',
    ['buyer', 'gateway', 'notifier', 'order-1', 'order-2', 'server', 'shipper', 'stock-1', 'stock-2'],
  ],
  ['tcc', 'monolith', ['monolith']],
])(
  '--mode %s --shape %s passes its audit while every process is killed and some are frozen',
  async (mode, shape, names) => {
    const folder = await shopFolder()
    onTestFinished(() => folder.remove())
    // With this seed, providers crash at both crash points.
    const chaos = ['--orders', '20', '--exit', '--chaos', '--seed', '11']
    // A reservation that is later released may have caused a rejection; only mode `message` sells exactly the stock.
    const [stock, sold] = mode === 'message' ? [2, 6] : [1_000, 20]
    const ended = await runShop(
      folder.path,
      '--mode',
      mode,
      '--shape',
      shape,
      '--stock',
      `${stock}`,
      ...chaos,
    ).ended
    expect(ended.code, ended.stdout).toBe(0)
    expect(lastLine(ended)).toMatchObject({ mode, shape, failed: 0 })
    const killed = [...ended.stdout.matchAll(/(\S+) \(pid \d+\) was killed with kill -9/g)].map(
      ([, name]) => name,
    )
    expect([...new Set(killed)].sort()).toEqual(names)
    await expectAuditPasses(folder.path, sold, lastLine(ended).accepted)
  },
  300_000,
)
