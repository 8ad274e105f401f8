import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { MODE_NAMES } from '../../examples/shop/src/modes/mode.ts'
import { MYSQL_LTS_VERSION } from '../interop/conda.ts'
import { type RealMariaDb, startRealMariaDb } from '../interop/real-mariadb.ts'
import { lastLine, runShop, shopFolder } from './shop-process.ts'
import { expectAuditPasses } from './stores.ts'

describe(`the shop on MySQL ${MYSQL_LTS_VERSION} alone`, () => {
  const url = serverOf(MYSQL_LTS_VERSION)

  test.each(MODE_NAMES)(
    'passes its audit under --chaos in mode %s',
    (mode) => expectChaosPasses(url(), mode),
    300_000,
  )

  test(
    'does so with shards and locks',
    () => expectChaosPasses(url(), 'saga', '--shards', '2', '--lock'),
    300_000,
  )
})

describe('the shop on MySQL 8.0 alone', () => {
  const url = serverOf('8.0')

  test('passes its audit under --chaos with sagas', () => expectChaosPasses(url(), 'saga'), 300_000)

  test.each(['--mode xa', '--shards 2'])('refuses %s before it starts a process', async (flags) => {
    const { code, stdout } = await runShop(await newFolder(), '--engines', url(), ...flags.split(' ')).ended
    expect(code).toBe(1)
    expect(stdout).toMatch(/two-phase commit: .*MySQL from 8\.4 on; or run without --(mode xa|shards)/)
    expect(stdout).not.toMatch(/\bpid \d/)
  })
})

/** Runs a server for the enclosing suite, and returns a getter of its URL. */
function serverOf(version: string): () => string {
  let server: RealMariaDb
  beforeAll(async () => {
    server = await startRealMariaDb('conda', [], version)
  }, 300_000)
  afterAll(() => server?.stop())
  return () => server.url
}

async function expectChaosPasses(url: string, mode: string, ...further: readonly string[]): Promise<void> {
  const folder = await newFolder()
  const flags = ['--mode', mode, '--orders', '60', '--exit', '--chaos', ...further]
  const ended = await runShop(folder, '--engines', url, ...flags).ended
  expect(ended.code, ended.stdout + ended.stderr).toBe(0)
  expect(lastLine(ended)).toMatchObject({
    mode,
    engines: { databases: expect.stringMatching(/^MySQL 8\.[\d.]+$/) },
  })
  await expectAuditPasses(folder, 60)
}

async function newFolder(): Promise<string> {
  const folder = await shopFolder()
  onTestFinished(() => folder.remove())
  return folder.path
}
