import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/coordination/index.ts'
import { connectDataSets } from '../../src/kv/index.ts'
import { DiskThread } from '../../src/platform/host/disk/disk-thread.ts'
import { WriteAheadLog } from '../../src/server/storage/write-ahead-log.ts'
import { examine } from '../../src/tools/cli/diagnosis/diagnosis.ts'
import { channelAt, startManaged } from './admin/api.ts'
import { logged } from './logged.ts'

const PATIENT = { timeout: 60_000 }
const MIB = 2 ** 20
/** The default of `minFreeBytes`, and one log segment. */
const RESERVE_BYTES = 136 * MIB

/** Makes every disk report this much free space, until the test ends. Returns a function that changes it. */
function fakeFreeSpace(bytes) {
  let freeBytes = bytes
  const { run } = DiskThread.prototype
  const spy = vi.spyOn(DiskThread.prototype, 'run').mockImplementation(function (name, ...args) {
    return name === 'freeBytes' ? Promise.resolve(freeBytes) : run.call(this, name, ...args)
  })
  onTestFinished(() => spy.mockRestore())
  return (next) => {
    freeBytes = next
  }
}

it('reports a disk that something else has filled, before any message is published', async () => {
  const setFreeBytes = fakeFreeSpace(2 * RESERVE_BYTES)
  const { api } = await startManaged()
  setFreeBytes(0)
  expect((await api('GET health/checks/alarms')).body.alarms).toMatchObject([{ resource: 'disk' }])
})

it('is not ready while a backlog blocks publishers above the reserve', async () => {
  const setFreeBytes = fakeFreeSpace(RESERVE_BYTES + MIB / 2)
  const { server, api } = await startManaged({ only: ['mq', 'coordination'], monitoringPort: 0 })
  const readiness = async () => (await fetch(`http://127.0.0.1:${server.monitoringPort}/readyz`)).text()
  expect(await readiness()).toBe('ok\n')
  await api('PUT queues/%2F/orders')
  ;(await channelAt(server.port)).publish('', 'orders', 'x'.repeat(2 * MIB))
  await expect.poll(readiness, PATIENT).toMatch(/^disk: /)
  expect((await examine(server.url)).findings).toMatchObject([{ severity: 'unfit' }])
  setFreeBytes(2 * RESERVE_BYTES)
  expect((await api('GET health/checks/alarms')).status).toBe(200)
  await expect.poll(readiness, PATIENT).toBe('ok\n')
})

it('writes coordination and data sets to the end of the reserve, and then names the disk', async () => {
  const setFreeBytes = fakeFreeSpace(RESERVE_BYTES / 4)
  const full = logged('disk.full')
  const { server } = await startManaged({ only: ['mq', 'coordination', 'kv'] })
  await using tree = connect(server.url)
  await using sets = connectDataSets(server.url)
  const value = new Uint8Array(900_000)
  await tree.ensure('/settings')
  const writeSegments = async (count) => {
    for (let bytes = 0; bytes < count * 8 * MIB; bytes += value.length) await tree.set('/settings', value)
  }
  await writeSegments(2)
  await sets.open('any').put('key', 'written')
  expect(full).toEqual([])

  setFreeBytes(20 * MIB)
  await expect(writeSegments(3)).rejects.toThrow(/SYSTEM_ERROR.*disk/)
  await expect(sets.open('any').put('key', 'refused', { timeoutMs: 2_000 })).rejects.toThrow('disk')
  await expect.poll(() => full, PATIENT).toMatchObject([{ error: { code: 'STORAGE_DISK_FULL' } }])
  expect((await tree.get('/settings')).data).toHaveLength(value.length)
})

it('opens its log with a raised maxLogBytes, and refuses a lowered one', async () => {
  const open = vi.spyOn(WriteAheadLog, 'open')
  onTestFinished(() => open.mockRestore())
  await startManaged({ maxLogBytes: 4_096 * MIB })
  expect(open.mock.calls.map(([, , options]) => options)).toEqual([{ maxLogBytes: 4_096 * MIB }])
  await expect(startManaged({ maxLogBytes: 512 * MIB })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
})
