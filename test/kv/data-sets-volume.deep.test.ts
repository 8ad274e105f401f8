import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { startServer } from '../../src/server/index.ts'
import { effort } from '../effort.ts'
import { loopbackHosts } from '../server/cluster/processes/hosts.ts'

const KEYS = 100_000 * effort
/** Enough writes of 1 MiB for two snapshots, after which a member that was down needs one. */
const LARGE_WRITES = 135
const BATCH = 1_000

it('a member that was down catches up on many keys and large values, and restarts from its snapshots', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-data-volume-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const members = (await loopbackHosts(3)).addresses
  async function start(at: number) {
    const cluster = { members, onProblem: () => undefined, waitForMajority: false }
    const server = await startServer({
      port: Number(members[at]!.split(':')[1]),
      data: join(folder, `${at}`),
      cluster,
    })
    onTestFinished(() => server.close())
    return server
  }
  function setsOf(at: number) {
    const data = connectDataSets(`fenbu://${members[at]}`, { timeoutMs: 120_000 })
    onTestFinished(() => data.close())
    return [data.open('cp'), data.open('ap', { consistency: 'ap', type: 'map' })] as const
  }
  async function keysOf(set): Promise<number> {
    let [count, after] = [0, undefined]
    do {
      const page = await set.list({ after, limit: 10_000 })
      count += page.entries.length
      after = page.next
    } while (after !== undefined)
    return count
  }
  /** A write may end as unknown if the load causes an election. */
  const put = (set, key, value) =>
    set
      .put(key, value)
      .catch((error) => (error.outcome === 'unknown' ? put(set, key, value) : Promise.reject(error)))

  const servers = await Promise.all([0, 1, 2].map(start))
  const [near, far] = [setsOf(0), setsOf(2)]
  await Promise.all([near[0].get('any'), far[0].get('any')])
  await servers[2]!.close()
  for (const set of near) {
    for (let from = 0; from < KEYS; from += BATCH)
      await Promise.all(Array.from({ length: BATCH }, (_, at) => put(set, `k${from + at}`, at)))
    for (let write = 0; write < LARGE_WRITES; write++)
      await put(set, `large${write % 5}`, 'x'.repeat(2 ** 20))
  }

  await start(2)
  for (const set of far) await expect.poll(() => keysOf(set), { interval: 500 }).toBe(KEYS + 5)
  await servers[0]!.close()
  for (const stream of ['data', 'data-ap'])
    expect(await readdir(join(folder, '0', stream, 'snapshots'))).not.toEqual([])
  await start(0)
  for (const set of near) expect(await keysOf(set)).toBe(KEYS + 5)
})
