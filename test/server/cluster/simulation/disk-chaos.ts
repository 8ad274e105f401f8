import { below, chance, History, pick, seededRandom } from '../../../../sim/simulator/index.ts'
import type { ConsensusName } from '../../../../src/server/index.ts'
import { checkAgreement, checkHistory, injectFault, pause, RECOVERY_MS, runClient } from './chaos.ts'
import { CORRUPTIONS, RECOVERABLE_FAULTS, rotSnapshot } from './disk-faults.ts'
import { FaultyDiskNode } from './faulty-disk-node.ts'
import { VirtualCluster } from './virtual-cluster.ts'

const ROUNDS = 6

/**
 * Three servers with torn and failed writes, of which `decayingDisks` also corrupt acknowledged data. At the end all
 * lose power: each server that restarts must have all its data, and a majority must continue.
 */
export async function runDiskChaos(
  seed: number,
  decayingDisks: number,
  consensus: ConsensusName = 'raft',
): Promise<ReadonlySet<string>> {
  const seen = new Set<string>()
  const random = seededRandom(`disks ${seed} ${decayingDisks}`)
  const cluster = new VirtualCluster(
    FaultyDiskNode,
    `${seed}`,
    ['a', 'b', 'c'],
    pick(random, [15, 60, 100_000]),
    consensus,
  )
  const nodes = [...cluster.nodes]
  const decaying = nodes.slice(0, decayingDisks)
  const history = new History(cluster.time.clock)
  const startAll = async (): Promise<void> => {
    for (const node of nodes) if (!node.isUp) node.start()
    await cluster.until(() => nodes.every(({ isUp, map }) => !isUp || map))
  }
  const clients = { isFinished: false }
  const running = [1, 2].map((client) =>
    runClient(cluster, history, random.split(`client ${client}`), clients),
  )
  running.push(writeLargeValues(cluster, clients))
  for (let round = 0; round < ROUNDS; round++) {
    await startAll()
    const untilMs = cluster.time.nowMs + 1_000
    await cluster.until(() => cluster.leader !== undefined || cluster.time.nowMs >= untilMs)
    await cluster.run(below(random, 200))
    const isDamage = round >= 2 && chance(random, 0.4)
    const node = pick(random, isDamage ? decaying : nodes)
    await pick(random, isDamage ? CORRUPTIONS : RECOVERABLE_FAULTS)({ cluster, node, random, seen })
    cluster.heal()
    if (chance(random, 0.2)) injectFault(cluster, random, seen)
  }
  await startAll()
  // Too late for a snapshot to make it harmless.
  for (const node of decaying)
    if (chance(random, 0.5)) await pick(random, CORRUPTIONS)({ cluster, node, random, seen })
  clients.isFinished = true
  for (const node of nodes) node.kill(true)
  for (const node of decaying) if (chance(random, 0.4)) rotSnapshot({ cluster, node, random, seen })
  cluster.heal()
  await startAll()
  await cluster.settled(Promise.all(running))

  for (const { isUp, damaged, stops, member } of nodes) {
    if (!isUp && damaged.size === 0)
      cluster.problems.push(`${member.id} has a sound disk, and does not start`)
    for (const stop of stops) seen.add(stop)
  }
  cluster.nodes.splice(0, nodes.length, ...nodes.filter(({ isUp }) => isUp))
  if (cluster.nodes.length >= 2) {
    await cluster.until(() => cluster.isWell, RECOVERY_MS)
    await checkAgreement(cluster, history)
    seen.add(`${cluster.nodes.length} go on`)
  } else seen.add('a majority refuses to start')
  checkHistory(cluster, history)
  for (const { type, f } of history.events) seen.add(`${f} ${type}`)
  return seen
}

/** Only a write of several pages can be torn in every way. These values are never read: the digests compare them. */
async function writeLargeValues(
  cluster: VirtualCluster<FaultyDiskNode>,
  clients: { readonly isFinished: boolean },
): Promise<void> {
  while (!clients.isFinished) {
    const value = new Uint8Array(6_000).fill(1 + (cluster.time.nowMs % 255))
    cluster.leader?.map?.change(
      { type: 'put', ifVersion: 0, expected: 0, key: 'large', value },
      { changed: () => undefined, failed: () => undefined },
    )
    await pause(cluster, 100)
  }
}
