import { expect, it, onTestFinished, vi } from 'vitest'
import { nodeClock } from '../../src/platform/host/index.ts'
import { startServer } from '../../src/server/index.ts'
import { logged } from './logged.ts'

it('the files of a server report the age of the running operation', async () => {
  await using server = await startServer({ temporary: true, port: 0 })
  const { files } = server.folder
  const listing = files.list('.')
  const clock = vi.spyOn(nodeClock, 'monotonicMs').mockReturnValue(nodeClock.monotonicMs() + 5_000)
  const pendingMs = files.pendingMs()
  clock.mockRestore()
  await listing

  expect(pendingMs).toBeGreaterThan(4_999)
  await expect.poll(() => files.pendingMs()).toBe(0)
})

it('a file operation that hangs beside a working log raises an alarm and ends the readiness, until it returns', async () => {
  const [raised, cleared] = [logged('alarm.raised'), logged('alarm.cleared')]
  await using server = await startServer({ temporary: true, port: 0, monitoringPort: 0 })
  const get = async (path) => (await fetch(`http://127.0.0.1:${server.monitoringPort}/${path}`)).text()
  const pendingMs = vi.spyOn(server.folder.files, 'pendingMs').mockReturnValue(4_999)
  onTestFinished(() => pendingMs.mockRestore())
  expect(await get('readyz')).toBe('ok\n')

  pendingMs.mockReturnValue(5_000)
  expect(await get('readyz')).toMatch(/^file: an operation on a snapshot/)
  expect(await get('metrics')).toContain('{resource="hung_file"} 1')
  await expect.poll(() => raised).toMatchObject([{ resource: 'hung_file' }])

  pendingMs.mockReturnValue(0)
  expect(await get('readyz')).toBe('ok\n')
  await expect.poll(() => cleared).toMatchObject([{ resource: 'hung_file' }])
})
