import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type FenbuServer, startServer } from '../../src/server/index.ts'
import { fourLetterWord } from '../interop/real-zookeeper.ts'
import { loopbackHosts } from '../server/cluster/processes/hosts.ts'
import type { Engine } from './behaviour.ts'

/** Three servers that keep one tree; clients know one that does not lead. */
export async function startCluster(): Promise<Engine> {
  const root = await mkdtemp(join(tmpdir(), 'fenbu-tree-'))
  const { addresses: members } = await loopbackHosts(3)
  const ports = members.map((address) => Number(address.split(':')[1]))
  const open = (): Promise<FenbuServer[]> =>
    Promise.all(ports.map((port) => startServer({ port, data: join(root, `${port}`), cluster: { members } })))
  let servers = await open()
  const kill = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.close()))
  }
  return {
    url: `fenbu://127.0.0.1:${await follower(ports)}`,
    kill,
    async start() {
      servers = await open()
    },
    async stop() {
      await kill()
      await rm(root, { recursive: true, force: true })
    },
  }
}

async function follower(ports: readonly number[]): Promise<number> {
  for (;;)
    for (const port of ports) if (/^Mode: follower$/m.test(await fourLetterWord(port, 'srvr'))) return port
}
