import { expect, it, onTestFinished, vi } from 'vitest'
import { openRegistry } from '../../src/registry/index.ts'
import { startServer } from '../../src/server/index.ts'
import { fenbu } from '../tools/cli/command-line.ts'

async function opened() {
  const coordination = { reapIntervalMs: 100 }
  const server = await startServer({ port: 0, temporary: true, only: ['coordination'], coordination })
  onTestFinished(() => server.close())
  const registry = await openRegistry(server.url, { cacheFolder: false })
  onTestFinished(() => registry.close())
  const register = (service: string) => registry.register({ service, host: '127.0.0.1', port: server.port })
  return { url: server.url, registry, register }
}

it('forgets a service without providers, and a watch sees it come back', async () => {
  const { registry, register } = await opened()
  await register('stays')
  const registration = await register('tenant')
  const watch = registry.watch('tenant')
  await watch.ready()
  await registration.deregister()
  await expect.poll(() => registry.services(), { timeout: 30_000 }).toEqual(['stays'])
  const { instance } = await register('tenant')
  const ids = async () => (await watch.ready()).instances.map(({ id }) => id)
  await expect.poll(ids, { timeout: 30_000 }).toContain(instance.id)
})

it('fenbu services lists page by page, without a warning about listeners', async () => {
  const warn = vi.spyOn(process, 'emitWarning')
  const { url, register } = await opened()
  const names = Array.from({ length: 205 }, (_, index) => `s${String(index).padStart(3, '0')}`)
  await Promise.all(names.map(register))
  const list = async (...flags: string[]) => {
    const { stdout, stderr } = await fenbu(
      'services',
      '--registry',
      url,
      '--json',
      '--timeout-ms',
      '1min',
      ...flags,
    )
    return { names: JSON.parse(stdout).map(({ service }: { service: string }) => service), stderr }
  }
  expect(await list('--limit', '2')).toEqual({
    names: names.slice(0, 2),
    stderr: '203 more services; continue with --after s001\n',
  })
  expect(await list('--after', 's001')).toEqual({ names: names.slice(2), stderr: '' })
  expect(warn).not.toHaveBeenCalled()
})
