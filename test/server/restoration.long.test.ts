import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { connect } from '../../src/coordination/index.ts'
import { connect as connectApp } from '../../src/index.ts'
import { nodeClock } from '../../src/platform/host/index.ts'
import type { NodeId } from '../../src/protocols/consensus/index.ts'
import { restoreData, restoredLog } from '../../src/server/backup/restoration.ts'
import { withLedger } from '../../src/server/backup/restore-ledger.ts'
import { CoordinationMachine } from '../../src/server/coordination/core/machine.ts'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'

const NOW_MS = Date.UTC(2030, 0)
const HOUR_MS = 3_600_000

const epochAfter = (lastEpoch: number, wallMs: number): number =>
  restoredLog({ id: 'a' as NodeId, address: 'a:1' }, wallMs).epochAfter(lastEpoch)

test.each([
  ['a cluster that was never restored', 7, NOW_MS],
  ['a cluster that was restored an hour ago', epochAfter(7, NOW_MS - HOUR_MS) + 3, NOW_MS],
  ['a machine whose clock was never set', 7, HOUR_MS],
])('the backup of %s begins far ahead, and further the next time', (_, lastEpoch, wallMs) => {
  const first = epochAfter(lastEpoch, wallMs)
  expect(first).toBeGreaterThanOrEqual(lastEpoch + 2 ** 20)
  expect(epochAfter(lastEpoch, wallMs + 60_000)).toBe(first + 60)
})

test('an older backup that is restored later begins behind the newer one', () => {
  expect(epochAfter(7, NOW_MS + 60_000)).toBeGreaterThan(epochAfter(5_000, NOW_MS))
})

test('no restore begins with an epoch that a zxid has no room for', () => {
  expect(epochAfter(7, Date.UTC(2093, 0))).toBeLessThan(2 ** 31)
  expect(() => epochAfter(7, Date.UTC(2094, 0))).toThrow(
    expect.objectContaining({ code: 'SERVER_EPOCHS_EXHAUSTED' }),
  )
})

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-restores-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

test('tokens rise over restores of one backup at the same moment, and with a clock that was set back', async () => {
  const folder = await newFolder()
  const port = await freePort()
  const address = `127.0.0.1:${port}`
  const tokenOf = async (data: string): Promise<bigint> => {
    const server = await startServer({ data, port, cluster: { members: [address] } })
    const tree = connect(server.url)
    const { stat } = await tree.create('/lock', new Uint8Array(), { mode: 'ephemeral' })
    await tree.close()
    await server.close()
    return stat.czxid
  }
  let last = await tokenOf(join(folder, 'backup'))
  for (const [i, wallMs] of [NOW_MS, NOW_MS, NOW_MS - HOUR_MS].entries()) {
    const copy = join(folder, `copy ${i}`)
    await cp(join(folder, 'backup'), copy, {
      recursive: true,
      filter: (path) => !basename(path).startsWith('lock.'),
    })
    const clock = vi.spyOn(nodeClock, 'wallMs').mockReturnValue(wallMs)
    await restoreData(copy, address, join(folder, 'ledger'), { newLedger: i === 0 }).finally(() =>
      clock.mockRestore(),
    )
    const token = await tokenOf(copy)
    expect(token).toBeGreaterThan(last)
    last = token
  }
})

test('a ledger serves one restore at a time, and does not lie in the copy', async () => {
  const folder = await newFolder()
  await withLedger(folder, true, async () => {
    await expect(withLedger(folder, true, async () => 2)).rejects.toMatchObject({ code: 'FILE_LOCKED' })
    return 1
  })
  await expect(restoreData(folder, 'a:1', join(folder, 'ledger'))).rejects.toMatchObject({
    code: 'OPTION_INVALID',
  })
})

test('a ledger is begun only when that is asked for, and only once', async () => {
  const folder = await newFolder()
  const restore = vi.fn(async () => 7)
  const differs = { code: 'SERVER_LEDGER_DIFFERS' }
  await withLedger(join(folder, 'ledger'), true, restore)
  for (const mistyped of [join(folder, 'legder'), folder])
    await expect(withLedger(mistyped, false, restore)).rejects.toMatchObject(differs)
  await expect(withLedger(join(folder, 'ledger'), true, restore)).rejects.toMatchObject(differs)
  expect(restore).toHaveBeenCalledOnce()
})

test('a restored standalone server repeats no token, and keeps its nodes and queues', async () => {
  const folder = await newFolder()
  const withApp = async (name, work) => {
    const server = await startServer({ data: join(folder, name), port: 0 })
    const [app, tree] = [await connectApp(server.url), connect(server.url)]
    try {
      return await work(app, tree)
    } finally {
      await Promise.all([app.close(), tree.close()])
      await server.close()
    }
  }
  const token = async (app) => (await app.lock('sku')).token.value
  await withApp('backup', async (app, tree) => {
    await token(app)
    await tree.create('/kept', new Uint8Array())
    await app.queue('orders').send('tea')
  })
  const copy = (name) => cp(join(folder, 'backup'), join(folder, name), { recursive: true })
  await copy('live')
  let last = await withApp('live', token)
  for (const name of ['first', 'second']) {
    await copy(name)
    const options = { newLedger: name === 'first' }
    const identity = await restoreData(join(folder, name), undefined, join(folder, 'ledger'), options)
    expect(identity.founders).toBeUndefined()
    last = await withApp(name, async (app, tree) => {
      const next = await token(app)
      expect(next).toBeGreaterThan(last)
      expect(await tree.exists('/kept')).toBeDefined()
      expect(await new Promise((resolve) => app.queue('orders').consume(async (body) => resolve(body)))).toBe(
        'tea',
      )
      return next
    })
  }
  expect(await withApp('second', token)).toBeGreaterThan(last)
})

test('a restore in place keeps the old data if the new snapshot does not load', async () => {
  const folder = await newFolder()
  const data = join(folder, 'data')
  const withTree = async (work) => {
    await using server = await startServer({ port: 0, data })
    const tree = connect(server.url)
    return await work(tree).finally(() => tree.close())
  }
  await withTree((tree) => tree.create('/kept', new Uint8Array()))
  const { prototype } = CoordinationMachine
  const digest = vi.spyOn(prototype, 'digest')
  const begin = vi.spyOn(prototype, 'beginAfterRestore').mockImplementation(() => {
    digest.mockReturnValueOnce(1)
  })
  try {
    await expect(
      restoreData(data, undefined, join(folder, 'ledger'), { newLedger: true }),
    ).rejects.toMatchObject({
      code: 'CLUSTER_STATE_DIFFERS',
    })
  } finally {
    for (const spy of [digest, begin]) spy.mockRestore()
  }
  expect(await withTree((tree) => tree.exists('/kept'))).toBeDefined()
})
