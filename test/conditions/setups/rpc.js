import { openRegistry } from 'fenbu/registry'
import { createRpcClient, createRpcServer } from 'fenbu/rpc'
import { closing } from '../cell.js'

export const PROTOCOLS = ['RPC', 'Dubbo']
export const SERVICE = 'demo.Stock'

async function factoriesOf(protocol) {
  if (protocol === 'RPC') return [createRpcServer, createRpcClient]
  const { createDubboServer, createDubboClient } = await import('fenbu/dubbo')
  return [createDubboServer, createDubboClient]
}

/** Provides a service. Each call of `dial` returns a proxy with a new client. */
export async function serve(methods, { protocol = 'RPC', definition, ...options } = {}) {
  const [createServer, createClient] = await factoriesOf(protocol)
  const server = closing(await createServer({ host: '127.0.0.1', port: 0, ...options.server }))
  await server.provide(definition ?? SERVICE, methods, {
    ...(!definition && { version: '1.0.0' }),
    ...options.provide,
  })

  const registry = closing(await openRegistry(`static:${SERVICE}=127.0.0.1:${server.address.port}`))
  const newClient = () => closing(createClient({ registry, timeoutMs: 30_000, ...options.client }))
  const dial = () => newClient().service(definition ?? SERVICE, { version: '*', ...options.service })
  return { server, registry, newClient, dial }
}

/** Calls the method `run` of a server with the option `http`. */
export function post(server, args = [], headers = {}) {
  return fetch(`http://127.0.0.1:${server.httpAddress.port}/${SERVICE}/run`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(args),
  })
}
