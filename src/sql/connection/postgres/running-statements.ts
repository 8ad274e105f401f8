import { Socket } from 'node:net'
import { listRunningStatements, type RunningStatement } from '../abandoned-statements.ts'
import { loadPg } from '../drivers.ts'
import type { OwnedSockets } from '../owned-sockets.ts'
import { checkingClient } from './tls-files.ts'
import { parsePostgresUrl, postgresConfig } from './url.ts'

/** Lists the server's statements on a connection of its own. `settings` are options of the client. */
export async function runningOnPostgres(
  url: string,
  sockets: OwnedSockets,
  settings: object = {},
): Promise<readonly RunningStatement[]> {
  const Client = checkingClient((await loadPg()).Client)
  const config = await postgresConfig(parsePostgresUrl(url), Client)
  const socket = sockets.add(new Socket())
  try {
    // Every version of pg 8 takes a socket; its types name only the factory of later ones.
    const client = new Client({ ...config, ...settings, stream: socket as unknown as () => Socket })
    client.on('error', () => {})
    await client.connect()
    const running = await listRunningStatements('postgres', async (text) => (await client.query(text)).rows)
    void client.end()
    return running
  } finally {
    socket.destroy()
  }
}
