import { createServer } from 'node:net'

/** Chooses free `host:port` addresses for servers, which need the member list before they start. */
export async function chooseMembers(count: number): Promise<readonly string[]> {
  const addresses = new Set<string>()
  while (addresses.size < count) {
    const port = PORT_MIN + Math.floor(Math.random() * PORTS)
    if (await isFree(port)) addresses.add(`127.0.0.1:${port}`)
  }
  return [...addresses]
}

/** Below the ephemeral port range, so that a killed server finds its port free when it restarts. */
const PORT_MIN = 10_000
const PORTS = 20_000

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

export function portOf(address: string): string {
  return address.slice(address.lastIndexOf(':') + 1)
}

/** The client URL of the cluster. */
export function urlOfMembers(addresses: readonly string[]): string {
  return `fenbu://${addresses.join()}`
}
