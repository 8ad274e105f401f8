import { randomUUID } from 'node:crypto'
import { behindProxy } from '../nacos/ports.ts'

/** `nacos://user:password@host:port` of a server that requires a login. The account must be an administrator. */
const NACOS_URL = process.env['NACOS_URL']

/** True for r-nacos, which has no compare-and-set, no limit on metadata, and another way to keep an operator's edits. */
export const isRnacos = !NACOS_URL

/** Each test has a namespace of its own. Instances live as long as their connections, so cutting those stands for a restart. */
export async function givenNacos() {
  const { proxy, close, url } = await behindProxy(NACOS_URL)
  return {
    url: `${url.replace(/\/$/, '')}/test-${randomUUID()}`,
    async kill() {
      proxy.refuseConnections()
      await proxy.dropConnections()
    },
    start: async () => proxy.acceptConnections(),
    stop: close,
  }
}
