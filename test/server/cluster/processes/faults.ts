import { cp, rename, rm, statfs, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import {
  below,
  checkLinearizability,
  History,
  type HistoryEvent,
  type Linearizability,
  mapEntry,
  pick,
} from '../../../../sim/simulator/index.ts'
import { connect, type KvClient } from '../../../../src/kv/index.ts'
import type { Random } from '../../../../src/platform/base/index.ts'
import { doSomething, KEYS, type MapClient, read } from '../map-workload.ts'
import type { ClusterProcesses } from './cluster-processes.ts'

const CLIENTS = 8
const CALL_MS = 1_500
/** Long enough for a busy machine. */
const RECOVERY_MS = 30_000

export type Fault = 'kill' | 'stop' | 'cut' | 'full disk' | 'older disk'

export interface Outcome {
  readonly verdict: Linearizability
  readonly operations: number
  readonly history: readonly HistoryEvent[]
}

/**
 * Runs clients while the faults are injected in sequence, then heals the cluster and reads everything again. `name`
 * prefixes keys that were never used before.
 */
export async function runWithFaults(
  cluster: ClusterProcesses,
  random: Random,
  name: string,
  faults: readonly Fault[],
): Promise<Outcome> {
  const history = new History({ monotonicMs: () => performance.now() })
  const clients = { isStopped: false }
  const maps = cluster.places.addresses.map((address) => connect(`fenbu://${address}`))
  const running = Array.from({ length: CLIENTS }, async (_, number) => {
    const client = history.client()
    const own = random.split(`client ${number}`)
    for (let i = 0; !clients.isStopped; i++) {
      const isDone = await doSomething(mapClientOf(pick(own, maps), name), client, own, `${number} ${i}`)
      await pause(isDone ? below(own, 5) : 50)
    }
  })
  try {
    for (const fault of faults) {
      await pause(300 + below(random, 700))
      await inject(cluster, fault, below(random, cluster.count), 300 + below(random, 1_500))
    }
    clients.isStopped = true
    await Promise.all(running)
    const untilMs = performance.now() + RECOVERY_MS
    const reader = history.client()
    for (const map of maps)
      for (const key of KEYS)
        while (!(await read(mapClientOf(map, name), reader, key))) {
          await pause(50)
          if (performance.now() > untilMs) throw new Error(`no recovery: ${await cluster.story()}`)
        }
  } finally {
    clients.isStopped = true
    await Promise.all(maps.map((map) => map.close()))
  }
  const { events } = history
  return {
    verdict: checkLinearizability(events, mapEntry),
    operations: events.filter(({ type }) => type === 'ok').length,
    history: events,
  }
}

async function inject(cluster: ClusterProcesses, fault: Fault, server: number, forMs: number): Promise<void> {
  if (fault === 'stop') {
    cluster.signal(server, 'SIGSTOP')
    await pause(forMs)
    cluster.signal(server, 'SIGCONT')
  } else if (fault === 'kill') {
    await cluster.kill(server)
    await pause(forMs / 4)
    await cluster.start(server)
  } else if (fault === 'cut') {
    const other = (server + 1) % cluster.count
    cluster.places.cut(server, other)
    if (forMs % 2 === 0) cluster.places.cut(other, server)
    await pause(forMs)
    cluster.places.heal()
  } else if (fault === 'full disk') await fillDisk(cluster)
  else await exchangeDisk(cluster, server)
}

/** Free space on a filled disk: less than a log needs for another file. */
const LEFT_BYTES = 4 * 2 ** 20
/** As many changes as fill the files that a log has. */
const LARGE_CHANGES = 1_000

/** The leader runs out of space: it refuses changes, and has not made them. Then there is space again. */
async function fillDisk(cluster: ClusterProcesses): Promise<void> {
  const leader = await cluster.leader('kv')
  const disk = dirname(cluster.data(leader))
  const { bavail, bsize } = await statfs(disk)
  await writeFile(join(disk, 'ballast'), new Uint8Array(bavail * bsize - LEFT_BYTES))
  const map = connect(`fenbu://${cluster.places.addresses[leader]}`)
  const large = new Uint8Array(60_000)
  let refusal = ''
  for (let i = 0; i < LARGE_CHANGES && refusal === ''; i++)
    await map.put('large', large, { timeoutMs: CALL_MS }).catch(({ outcome, message }) => {
      if (outcome === 'not-executed') refusal = message
    })
  await map.close()
  await rm(join(disk, 'ballast'))
  if (!refusal.includes('free space on its disk'))
    throw new Error(`server ${leader} did not notice that its disk is full: ${refusal}`)
}

/** A server comes back with a copy of its folder from before: the others notice, and it stops. Then it gets its own back. */
async function exchangeDisk(cluster: ClusterProcesses, server: number): Promise<void> {
  const data = cluster.data(server)
  await cluster.kill(server)
  // Locks include sockets, which no backup has.
  await cp(data, `${data}-older`, { recursive: true, filter: (path) => !basename(path).startsWith('lock.') })
  await cluster.start(server)
  await pause(1_500)
  await cluster.kill(server)
  await rename(data, `${data}-own`)
  await rename(`${data}-older`, data)
  const refused = await cluster.start(server).then(
    () => cluster.ended(server),
    () => true,
  )
  if (!refused || !cluster.said[server]?.includes('CLUSTER_DATA_OLDER'))
    throw new Error(`server ${server} served from an older disk: ${cluster.said[server]}`)
  await rm(data, { recursive: true })
  await rename(`${data}-own`, data)
  await cluster.start(server)
}

function mapClientOf(map: KvClient, name: string): MapClient {
  return {
    get: (key) => map.get(`${name}/${key}`, { timeoutMs: CALL_MS }),
    put: (key, value, ifVersion) =>
      map.put(`${name}/${key}`, value, {
        timeoutMs: CALL_MS,
        ...(ifVersion !== undefined && { ifVersion }),
      }),
    delete: (key) => map.delete(`${name}/${key}`, { timeoutMs: CALL_MS }),
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
