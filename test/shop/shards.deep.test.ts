import { expect, onTestFinished, test } from 'vitest'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

test.each([
  ['PostgreSQL', 'xa'],
  ['PostgreSQL', 'saga'],
  ['SQLite', 'saga'],
  ['SQLite', 'xa'],
  ['SQLite', 'message'],
  ['SQLite', 'tcc'],
])(
  'the shop with --shards 2 on %s in mode %s passes its audit under --chaos',
  async (engine, mode) => {
    const folder = await shopFolder()
    onTestFinished(() => folder.remove())
    const engines = engine === 'SQLite' ? [] : ['--engines', (await sharedPostgres()).url]
    const flags = ['--shards', '2', '--mode', mode, '--lock', '--orders', '60', '--exit', '--chaos']
    const ended = await runShop(folder.path, ...engines, ...flags).ended
    expect(ended.code, ended.stdout + ended.stderr).toBe(0)
    await expectAuditPasses(folder.path, 60)
  },
  300_000,
)
