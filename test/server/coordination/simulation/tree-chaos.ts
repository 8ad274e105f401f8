import {
  below,
  chance,
  checkLinearizability,
  History,
  type HistoryClient,
  mapEntry,
  pick,
  seededRandom,
} from '../../../../sim/simulator/index.ts'
import type { Random } from '../../../../src/platform/base/index.ts'
import { CREATE_FLAGS, ERROR_CODE } from '../../../../src/protocols/zookeeper/index.ts'
import { injectFault } from '../../cluster/simulation/chaos.ts'
import { VirtualCluster } from '../../cluster/simulation/virtual-cluster.ts'
import { TreeClient, type TreeCluster, TreeError, TreeSession } from './tree-client.ts'
import { TreeNode } from './tree-node.ts'

const KEYS = ['/a', '/b', '/c'] as const
const CLIENTS = 4
/** After the last fault everything must work again within this time. */
const RECOVERY_MS = 15_000
/** Longer than any session lives without its client. */
const EXTINCTION_MS = 14_000

/** The records of all clients of one run. */
interface Notes {
  readonly history: History
  readonly faults: string[]
  readonly seen: Set<string>
  /** For each connection, the nodes whose creation it has pipelined, in order, and how many were acknowledged. */
  readonly rows: { readonly paths: string[]; answered: number }[]
  isFinished: boolean
}

/**
 * One cluster under one seed: clients use their sessions while servers fail; then all faults heal, and the results are
 * checked.
 */
export async function runTreeChaos(seed: number): Promise<ReadonlySet<string>> {
  const random = seededRandom(`tree chaos ${seed}`)
  const names = chance(random, 0.2) ? ['a', 'b', 'c', 'd', 'e'] : ['a', 'b', 'c']
  const cluster = new VirtualCluster(TreeNode, `${seed}`, names, pick(random, [15, 60, 100_000]))
  for (const node of cluster.nodes) node.start()
  const notes: Notes = {
    history: new History(cluster.time.clock),
    faults: [],
    seen: new Set(),
    rows: [],
    isFinished: false,
  }
  await cluster.until(() => cluster.isWell)
  await cluster.settled(prepare(cluster, notes))
  const clients = Array.from({ length: CLIENTS }, (_, i) =>
    runClient(cluster, notes, random.split(`client ${i}`)),
  )
  for (let i = 3 + below(random, 9); i > 0; i--) {
    await cluster.run(below(random, 1_200))
    injectFault(cluster, random, notes.seen)
  }
  notes.isFinished = true
  cluster.heal()
  for (const node of cluster.nodes) if (!node.isUp) node.start()
  await cluster.until(() => cluster.isWell, RECOVERY_MS)
  await cluster.settled(Promise.all(clients), RECOVERY_MS)
  await cluster.settled(judge(cluster, notes), RECOVERY_MS + 2 * EXTINCTION_MS)
  const applied = (): Set<number> => new Set(cluster.nodes.map(({ part }) => part!.replica.appliedIndex))
  await cluster.until(() => applied().size === 1, RECOVERY_MS)
  const digests = new Set(cluster.nodes.map(({ part }) => part!.replica.digest()))
  if (digests.size !== 1) notes.faults.push(`the nodes have ${digests.size} states`)
  const found = checkLinearizability(notes.history.events, mapEntry)
  if (found.verdict !== 'legal') notes.faults.push(JSON.stringify(found))
  const problems = [...cluster.problems, ...notes.faults]
  if (problems.length > 0) throw new Error(problems.map(String).join('\n'))
  for (const { type, f } of notes.history.events) notes.seen.add(`${f} ${type}`)
  if (cluster.nodes.some(({ snapshotsArrived }) => snapshotsArrived > 0)) notes.seen.add('snapshot')
  if (cluster.leader!.part!.replica.status().epoch > 2) notes.seen.add('elections')
  return notes.seen
}

async function prepare(cluster: TreeCluster, notes: Notes): Promise<void> {
  const client = await anyClient(cluster, notes, new TreeSession(), seededRandom('first'))
  for (const path of ['/live', '/rows']) await client.create(path)
  const told = notes.history.client()
  for (const key of KEYS) {
    told.invoke('put', key, '')
    await client.create(key)
    told.returned(1)
  }
  await client.close()
}

/** Tries random servers until one accepts the session. */
async function anyClient(
  cluster: TreeCluster,
  notes: Notes,
  session: TreeSession,
  random: Random,
  timeoutMs = 4_000,
): Promise<TreeClient> {
  for (;;) {
    const node = pick(random, cluster.nodes)
    const client = await TreeClient.join(cluster, node, notes.faults, session, { timeoutMs })
    if (client) return client
    notes.seen.add('turned away')
    await pause(cluster, below(random, 100))
  }
}

async function runClient(cluster: TreeCluster, notes: Notes, random: Random): Promise<void> {
  const session = new TreeSession()
  const timeoutMs = pick(random, [1_000, 4_000])
  let history = notes.history.client()
  for (let texts = 0; !notes.isFinished; ) {
    const { id } = session
    const client = await anyClient(cluster, notes, session, random, timeoutMs)
    if (id !== 0n) notes.seen.add(id === session.id ? 'session moved' : 'session ended')
    if (id !== session.id) void client.create(`/live/${session.id}`, CREATE_FLAGS.EPHEMERAL).catch(ignore)
    while (client.isOpen && !notes.isFinished) {
      await doSomething(cluster, client, notes, history, random, `${session.id} ${texts++}`)
      if (history.isBusy) history = notes.history.client()
      await pause(cluster, chance(random, 0.02) ? below(random, 4_000) : below(random, 40))
      if (chance(random, 0.03)) client.hangUp()
    }
    client.hangUp()
  }
}

async function doSomething(
  cluster: TreeCluster,
  client: TreeClient,
  notes: Notes,
  history: HistoryClient,
  random: Random,
  text: string,
): Promise<void> {
  const key = pick(random, KEYS)
  const what = below(random, 10)
  if (what < 2) await fillRow(cluster, client, notes, 1 + below(random, 8))
  // What it shows is compared with what this client saw before.
  else if (what < 4) await client.get(key).catch(ignore)
  else if (what < 7) {
    history.invoke('get', key)
    const synced = client.sync()
    const read = client.get(key)
    await ended(history, async () => {
      await synced
      const { text: found, stat } = await read
      return [found, stat.version + 1]
    })
    await read.catch(ignore)
  } else if (what < 9) {
    history.invoke('put', key, text)
    await ended(history, async () => (await client.set(key, text)) + 1)
  } else {
    const expected = below(random, 30)
    history.invoke('cas', key, [expected + 1, text])
    await ended(history, async () => (await client.set(key, text, expected)) + 1)
  }
}

async function ended(
  history: HistoryClient,
  work: () => Promise<Parameters<HistoryClient['returned']>[0]>,
): Promise<void> {
  try {
    history.returned(await work())
  } catch (error) {
    if (!(error instanceof TreeError)) throw error
    if (error.code === ERROR_CODE.BAD_VERSION) history.returned(null)
    else history.failed(error.code === undefined ? 'unknown' : 'not-executed')
  }
}

/** Pipelines the creation of several nodes: those that exist afterwards must be a prefix. */
async function fillRow(
  cluster: TreeCluster,
  client: TreeClient,
  notes: Notes,
  length: number,
): Promise<void> {
  const number = notes.rows.length
  const row = { paths: Array.from({ length }, (_, i) => `/rows/${number}-${i}`), answered: 0 }
  notes.rows.push(row)
  const made = row.paths.map(async (path, i) => {
    await pause(cluster, i)
    await client.create(path)
    row.answered = i + 1
  })
  await Promise.allSettled(made)
}

async function judge(cluster: TreeCluster, notes: Notes): Promise<void> {
  const client = await anyClient(cluster, notes, new TreeSession(), seededRandom('judge'))
  await client.sync()
  const there = new Set(await client.children('/rows'))
  for (const { paths, answered } of notes.rows) {
    const found = paths.map((path) => there.has(path.slice('/rows/'.length)))
    const length = found.lastIndexOf(true) + 1
    if (found.indexOf(false) !== -1 && found.indexOf(false) < length)
      notes.faults.push(`the writes of a connection have a gap: ${paths[0]} ${found}`)
    if (length < answered) notes.faults.push(`${answered} of ${paths[0]} were answered, ${length} are there`)
    if (length > 0 && length < paths.length) notes.seen.add('row cut short')
  }
  for (let ms = 0; ms < EXTINCTION_MS; ms += 500) {
    client.ping()
    await pause(cluster, 500)
  }
  await client.sync()
  const living = await client.children('/live')
  if (living.length > 0) notes.faults.push(`ephemeral nodes outlive their sessions: ${living}`)
  await client.close()
}

function pause(cluster: TreeCluster, ms: number): Promise<void> {
  return new Promise((resolve) => void cluster.time.after(ms, resolve))
}

/** The outcome is checked at the end. */
const ignore = (): void => undefined
