// node dying-provider.mjs REGISTRY: provides `order` with a short lease, and prints a line once it is registered.
import { createRpcServer } from '../../dist/rpc/index.js'
import { openSpringRegistry } from '../../dist/spring-cloud/index.js'

const registry = await openSpringRegistry(process.argv[2], {
  sessionTimeoutMs: 6_000,
  verifyMs: 500,
  registerTimeoutMs: 60_000,
})
const server = await createRpcServer({ http: {} })
let calls = 0
// The process is killed in its 20th call.
await server.provide('order', {
  buy: () => (++calls < 20 ? { dying: '' } : process.kill(process.pid, 'SIGKILL')),
})
await registry.register({ service: 'order', ...server.httpAddress })
console.log('ready')
