// The default settings, except for a timeout that allows for a busy machine.
import { openRegistry } from 'fenbu/registry'
import { createRpcClient, createRpcServer } from 'fenbu/rpc'

const TIMEOUT_MS = 10_000

export async function serve(options = {}) {
  const server = await createRpcServer(options)
  await server.provide('echo', { echo: async (message) => message })
  return server.address.port
}

export async function dial(port, options = {}) {
  const registry = await openRegistry(`static:echo=127.0.0.1:${port}`)
  const echo = createRpcClient({ registry, ...options }).service('echo', { timeoutMs: TIMEOUT_MS })
  return { call: (message) => echo.echo(message) }
}
