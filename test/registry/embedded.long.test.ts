import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { describeRegistry, type RegistryEngine } from './contract.ts'

describeRegistry('a fenbu server', startEngine)

/** A server in this process that can be stopped and restarted with the same data and port. */
async function startEngine(): Promise<RegistryEngine> {
  const data = await mkdtemp(join(tmpdir(), 'fenbu-registry-server-'))
  const port = await freePort()
  const options = { data, port, coordination: { tickMs: 200 }, drainTimeoutMs: 0 }
  let server = await startServer(options)
  return {
    url: `zookeeper://127.0.0.1:${port}`,
    kill: () => server.close(),
    async start() {
      server = await startServer(options)
    },
    async stop() {
      await server.close()
      await rm(data, { recursive: true, force: true })
    },
  }
}
