import { networkInterfaces } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { logged } from './logged.ts'

const hasIpv6 = Object.values(networkInterfaces())
  .flat()
  .some(({ address }) => address === '::1')
/** A machine without IPv6 checks the same places with IPv4. */
const [host, shown] = hasIpv6 ? ['::1', '[::1]'] : ['127.0.0.1', '127.0.0.1']
const withoutPort = (address) => address.replace(/:\d+$/, '')

it('a member has brackets in its URL, status, log records and errors', async () => {
  const port = await freePort()
  const address = `${shown}:${port}`
  const changes = logged('management.changed')
  const server = await startServer({
    temporary: true,
    host,
    port,
    managementHost: host,
    managementPort: 0,
    cluster: { members: [address] },
  })
  onTestFinished(() => server.close())
  expect(server.url).toBe(`fenbu://${address}`)
  const status = await fenbu('cluster', 'status', '--url', address, '--timeout-ms', '60000')
  expect(status.stdout).toContain(`\t${address}\t`)

  const headers = { authorization: `Basic ${btoa('guest:guest')}`, connection: 'close' }
  const url = `http://${shown}:${server.managementPort}/api/vhosts/new`
  await expect.poll(async () => (await fetch(url, { method: 'PUT', headers })).ok).toBe(true)
  expect(withoutPort(changes[0].client)).toBe(shown)
  await expect(startServer({ temporary: true, host, port })).rejects.toThrow(`cannot listen on ${address}:`)
})

it("a provider has brackets in its application's status", async () => {
  const server = await startServer({ temporary: true, host, port: 0 })
  onTestFinished(() => server.close())
  const app = await connect(server.url, {
    name: 'test',
    timeoutMs: 60_000,
    registry: { cacheFolder: false },
    provide: { host, port: 0, http: { host, port: 0 } },
  })
  onTestFinished(() => app.close())
  await app.provide('echo', { echo: async (text) => text })
  const { coordination, provider } = app.status
  expect(coordination.url).toBe(server.url)
  expect([provider.address, provider.http].map(withoutPort)).toEqual([shown, shown])
})

it('fenbu services lists an instance with brackets', async () => {
  const { stdout } = await fenbu('services', '--registry', 'static:order=[::1]:7003')
  expect(stdout).toContain('order\t[::1]:7003\t')
})
