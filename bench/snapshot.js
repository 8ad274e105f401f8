// A tree of a million nodes on three servers: how long each of them stands still, and a client waits for a write, while snapshots
// are taken, sent, loaded and installed.
import { fork } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { on, once } from 'node:events'
import { watch } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from 'fenbu/coordination'
import { startFenbu } from './coordination/servers.js'
import { table } from './harness/page.js'
import { longest } from './harness/stops.js'

export const title = 'Snapshots'

const NODES = { full: 1_000_000, quick: 20_000 }
const FOLDERS = 1_000
const AT_ONCE = 1_000
const DATA = new Uint8Array(100)
/** What is written every `PAUSE_MS`, to any of so many nodes all over the tree. A snapshot is due after 64 MiB. */
const WRITES = {
  small: { count: 40, data: new Uint8Array(1024), nodes: 20_000 },
  large: { count: 1, data: new Uint8Array(512 * 1024), nodes: 1 },
}
const PAUSE_MS = 10
const POLL_MS = 100
const CALL_MS = 120_000
const ROUNDS = { full: 3, quick: 1 }

export async function run({ log, quick }) {
  const nodes = quick ? NODES.quick : NODES.full
  const servers = await startFenbu(3)
  const bystander = fork(new URL('./coordination/bystander.js', import.meta.url))
  const leader = await servers.leader()
  const places = [leader, (leader + 1) % 3, (leader + 2) % 3]
  const [steady, behind] = [places.slice(0, 2), places[2]]
  const hosts = steady.map((place) => `127.0.0.1:${servers.ports[place]}`).join()
  const client = connect(`fenbu://${hosts}`, { callTimeoutMs: CALL_MS })
  const watched = [...places.map((place) => servers.process(place)), bystander]
  const phases = {}
  const phase = async (name, writes, work) => {
    await Promise.all(watched.map(stopsOf))
    const written = await writeDuring(client, nodes, writes, work())
    const stops = await Promise.all(watched.map(stopsOf))
    phases[name] ??= []
    phases[name].push({
      stops: stops.map(longest),
      ...written,
    })
    log(`${name}: ${JSON.stringify(phases[name].at(-1))}`)
  }
  try {
    await fill(client, nodes)
    log(`${nodes} nodes are there`)
    const epoch = async () => Number((await servers.zxid(leader)) >> 32n)
    const firstEpoch = await epoch()
    for (let round = 0; round < (quick ? ROUNDS.quick : ROUNDS.full); round++) {
      await phase('taken', WRITES.small, () => newSnapshot(servers, places))
      await phase('none', WRITES.small, () => delay(quick ? POLL_MS : 3_000))
      await phase('taken, under writes of 512 KiB', WRITES.large, () => newSnapshot(servers, places))
      servers.signal(behind, 'SIGSTOP')
      // The log is truncated up to the second newest snapshot, and the first may already be in progress.
      for (let i = 0; i < 3; i++) await writeDuring(client, nodes, WRITES.large, newSnapshot(servers, steady))
      await wakeForSnapshot(servers, behind)
      await phase('sent, installed and loaded', WRITES.small, () => caughtUp(servers, behind, leader))
    }
    return { bench: 'snapshot', nodes, phases, elections: (await epoch()) - firstEpoch }
  } finally {
    bystander.kill()
    servers.signal(behind, 'SIGCONT')
    await client.close()
    await servers.stop()
  }
}

export function report({ nodes, phases, elections }) {
  const rows = Object.entries(phases).map(([name, rounds]) => {
    const worst = (figure) => Math.max(...rounds.map(figure))
    const stopsAt = (_, at) =>
      `${worst(({ stops }) => stops[at].cpuMs)} (${worst(({ stops }) => stops[at].wallMs)})`
    return [
      name,
      ...rounds[0].stops.map(stopsAt),
      worst((round) => round.longestWaitMs),
      worst((round) => round.seconds),
    ]
  })
  const head = [
    'snapshot phase',
    'leader',
    'follower',
    'follower that falls behind',
    'idle process',
    'longest write, ms',
    'longest round, s',
  ]
  return `${table(head, rows)}

Three servers hold ${nodes} znodes. A client sends ${WRITES.small.count} writes of 1 KiB to random znodes, waits ${PAUSE_MS} ms after their replies, and repeats.
There were ${elections || 'no'} elections. A process's cell gives its longest event-loop delay in any round, in ms. The first figures count
only the thread's own CPU time, including garbage collection. Those in brackets are wall-clock time, which includes waiting for a core
of the shared machine, as the idle process shows. A server on its own machine would lie between the two.
The follower that installs a snapshot is measured from the first chunk until it has caught up.`
}

const pathOf = (number) => `/${number % FOLDERS}/node-${number}`

async function fill(client, nodes) {
  const create = (path) => ({ type: 'create', path, data: DATA })
  await client.multi(Array.from({ length: FOLDERS }, (_, i) => create(`/${i}`)))
  for (let at = 0; at < nodes; at += AT_ONCE)
    await client.multi(Array.from({ length: AT_ONCE }, (_, i) => create(pathOf(at + i))))
}

async function stopsOf(child) {
  child.send('stops')
  const [stops] = await once(child, 'message')
  return stops
}

async function writeDuring(client, nodes, { count, data, nodes: written }, work) {
  const anyPath = () => pathOf(randomInt(written) * (nodes / written))
  const beganMs = performance.now()
  let isDone = false
  let longestMs = 0
  const write = async () => {
    while (!isDone) {
      const startedMs = performance.now()
      await Promise.all(Array.from({ length: count }, () => client.set(anyPath(), data)))
      longestMs = Math.max(longestMs, performance.now() - startedMs)
      await delay(PAUSE_MS)
    }
  }
  const end = () => {
    isDone = true
  }
  await Promise.all([write(), work.finally(end)])
  return { longestWaitMs: Math.round(longestMs), seconds: Math.round((performance.now() - beganMs) / 1000) }
}

async function newSnapshot(servers, places) {
  const before = places.map((place) => servers.snapshots(place).at(-1))
  while (places.some((place, at) => servers.snapshots(place).at(-1) === before[at])) await delay(POLL_MS)
}

/** Until it has what the leader had a moment before. */
async function caughtUp(servers, place, leader) {
  for (let zxid = 0n; zxid === 0n || (await servers.zxid(place)) < zxid; await delay(POLL_MS))
    zxid = await servers.zxid(leader)
}

/** Resolves when a snapshot begins to arrive, and fails if none does. */
async function wakeForSnapshot(servers, place) {
  const watcher = watch(servers.snapshotFolder(place))
  const changes = on(watcher, 'change', { signal: AbortSignal.timeout(CALL_MS) })
  servers.signal(place, 'SIGCONT')
  try {
    for await (const [, name] of changes) if (name.startsWith('arriving-')) return
  } finally {
    watcher.close()
  }
}
