import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { type FenbuServer, startServer } from '../../src/server/index.ts'
import { loopbackHosts } from './cluster/processes/hosts.ts'

const MEMBERS = [0, 1, 2]
const WRITERS_PER_MEMBER = 8

it('a rolling restart fails no write to a data set, on the member that stops or on the others', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-rolling-'))
  const { addresses } = await loopbackHosts(3)
  const servers: FenbuServer[] = []
  onTestFinished(async () => {
    await Promise.all(servers.map((server) => server.close()))
    await rm(folder, { recursive: true })
  })
  async function start(member: number): Promise<void> {
    servers[member] = await startServer({
      port: Number(addresses[member].split(':')[1]),
      data: join(folder, `${member}`),
      only: ['coordination', 'kv'],
      cluster: { members: addresses, secret: 'known to the members alone', onProblem: () => undefined },
    })
  }
  await Promise.all(MEMBERS.map(start))

  const failures = []
  async function writeUntil(signal: AbortSignal, set, key: string): Promise<void> {
    while (!signal.aborted) await set.put(key, 1).catch((error) => failures.push(`${key}: ${error.message}`))
  }

  for (const stopping of MEMBERS) {
    // A client starts with the first address of its URL.
    const clients = MEMBERS.map((first) =>
      connectDataSets(`fenbu://${[...addresses.slice(first), ...addresses.slice(0, first)].join()}`, {
        timeoutMs: 60_000,
      }),
    )
    const sets = clients.map((client) => client.open('busy'))
    await Promise.all(sets.map((set) => set.put('connected', 1)))

    const stop = new AbortController()
    const writers = sets.flatMap((set, member) =>
      Array.from({ length: WRITERS_PER_MEMBER }, (_, n) => writeUntil(stop.signal, set, `${member}/${n}`)),
    )
    await servers[stopping].close()
    stop.abort()
    await Promise.all(writers)
    await Promise.all(clients.map((client) => client.close()))
    await start(stopping)
  }
  expect(failures).toEqual([])
})
