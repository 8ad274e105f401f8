import {
  below,
  checkLinearizability,
  History,
  mapEntry,
  pick,
  seededRandom,
} from '../../../../sim/simulator/index.ts'
import type { Random } from '../../../../src/platform/base/index.ts'
import type { MapResult } from '../../../../src/protocols/data-sets/index.ts'
import type { ReplicatedMap } from '../../../../src/server/data-sets/index.ts'
import type { ConsensusName } from '../../../../src/server/index.ts'
import { doSomething, KEYS, type MapClient, read } from '../map-workload.ts'
import { MapNode } from './map-node.ts'
import { VirtualCluster } from './virtual-cluster.ts'
import type { VirtualNode } from './virtual-node.ts'

const CLIENTS = 4
/** After the last fault everything must work again within this time. */
export const RECOVERY_MS = 15_000

/** One cluster under one seed: clients write and read, nodes die and are cut off; then all heals, and must agree. */
export async function runChaos(
  seed: number,
  names: readonly string[],
  consensus: ConsensusName = 'raft',
): Promise<ReadonlySet<string>> {
  const seen = new Set<string>()
  const random = seededRandom(`chaos ${seed}`)
  const cluster = new VirtualCluster(MapNode, `${seed}`, names, pick(random, [15, 60, 100_000]), consensus)
  const history = new History(cluster.time.clock)
  for (const node of cluster.nodes) node.start()
  const clients = { isFinished: false }
  const running = Array.from({ length: CLIENTS }, (_, client) =>
    runClient(cluster, history, random.split(`client ${client}`), clients),
  )
  for (let i = below(random, 12); i > 0; i--) {
    await cluster.run(below(random, 900))
    injectFault(cluster, random, seen)
  }
  clients.isFinished = true
  cluster.heal()
  for (const node of cluster.nodes) if (!node.isUp) node.start()
  await cluster.until(() => cluster.isWell, RECOVERY_MS)
  await cluster.settled(Promise.all(running))
  await checkAgreement(cluster, history)
  checkHistory(cluster, history)
  note(cluster, history, seen)
  return seen
}

/** All nodes answer, and come to one state. */
export async function checkAgreement(cluster: VirtualCluster<MapNode>, history: History): Promise<void> {
  await readAll(cluster, history)
  const applied = (): Set<number> => new Set(cluster.nodes.map(({ map }) => map!.appliedIndex))
  await cluster.until(() => applied().size === 1, RECOVERY_MS)
  const digests = new Set(cluster.nodes.map(({ map }) => map!.replica.digest()))
  if (digests.size !== 1) throw new Error(`the nodes have ${digests.size} states`)
}

export function checkHistory(cluster: VirtualCluster<MapNode>, history: History): void {
  const problems = [...cluster.problems]
  const found = checkLinearizability(history.events, mapEntry)
  if (found.verdict !== 'legal') problems.push(JSON.stringify(found))
  if (problems.length > 0) throw new Error(problems.map(String).join('\n'))
}

/** Injects or repairs one random fault. */
export function injectFault(cluster: VirtualCluster<VirtualNode>, random: Random, seen: Set<string>): void {
  const node = pick(random, cluster.nodes)
  const other = pick(random, cluster.nodes)
  const what = pick(random, [
    'kill',
    'power cut',
    'isolate',
    'one way',
    'heal',
    'start',
    'start',
    'kill the leader',
  ])
  const victim = what === 'kill the leader' ? cluster.leader : node
  if (what === 'heal') cluster.heal()
  else if (what === 'start') {
    for (const each of cluster.nodes) if (!each.isUp) each.start()
  } else if (what === 'isolate') cluster.isolate(node)
  else if (what === 'one way') {
    if (node !== other) cluster.cut(node, other)
  } else if (victim?.isUp) victim.kill(what === 'power cut')
  else return
  seen.add(what)
}

/** Does one thing after another, at nodes that it chooses at random. */
export async function runClient(
  cluster: VirtualCluster<MapNode>,
  history: History,
  random: Random,
  clients: { readonly isFinished: boolean },
): Promise<void> {
  let client = history.client()
  const name = random.uint32()
  for (let number = 0; !clients.isFinished; number++) {
    await pause(cluster, 1 + below(random, 40))
    const { map } = pick(random, cluster.nodes)
    if (!map) continue
    const operation = doSomething(mapClientOf(map), client, random, `${name} ${number}`)
    // A crashed node never answers, so the client continues as a new process of the history.
    await Promise.race([operation, pause(cluster, 300 + below(random, 1_000))])
    if (client.isBusy) client = history.client()
  }
}

export function pause(cluster: VirtualCluster<MapNode>, ms: number): Promise<void> {
  return new Promise((resolve) => void cluster.time.after(ms, resolve))
}

function mapClientOf(map: ReplicatedMap): MapClient {
  const change = (wish: Parameters<ReplicatedMap['change']>[0]): Promise<MapResult> =>
    new Promise((resolve, reject) => map.change(wish, { changed: resolve, failed: reject }))
  return {
    get: async (key) => (await map.get(key, 'linearizable')).entry,
    put: (key, value, ifVersion) =>
      change({
        type: 'put',
        ifVersion: ifVersion === undefined ? 0 : 1,
        expected: ifVersion ?? 0,
        key,
        value,
      }),
    delete: (key) => change({ type: 'delete', ifVersion: 0, expected: 0, key }),
  }
}

/** Reads every key from every node, with retries, so that any lost write shows. */
async function readAll(cluster: VirtualCluster<MapNode>, history: History): Promise<void> {
  const untilMs = cluster.time.nowMs + RECOVERY_MS
  const client = history.client()
  for (const { map } of cluster.nodes)
    for (const key of KEYS)
      while (!(await cluster.settled(read(mapClientOf(map!), client, key), RECOVERY_MS)))
        if (cluster.time.nowMs > untilMs) throw new Error(`${key} is not read after everything healed`)
}

function note(cluster: VirtualCluster<MapNode>, history: History, seen: Set<string>): void {
  for (const { type, f } of history.events) seen.add(`${f} ${type}`)
  if (cluster.nodes.some(({ snapshotsInstalled }) => snapshotsInstalled > 0)) seen.add('snapshot installed')
  if (cluster.leader!.map!.status().epoch > 2) seen.add('elections')
}
