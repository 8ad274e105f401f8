// Changes per second of a map that one or three servers agree on by each protocol, against etcd and the bare log: values of 100 bytes,
// every one durable on a majority before it is answered, in rounds that alternate.
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { connect } from 'fenbu/kv'
import { openDiskLog } from 'fenbu/storage'
import { etcdClient, startEtcd } from './consensus/etcd.js'
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { freePort } from './harness/ports.js'
import { median, rounded } from './harness/statistics.js'

export const title = 'Consensus'
export const help = '--only fenbu   without etcd'

const FULL = { rounds: 3, roundMs: 800, warmUpMs: 1_200 }
const QUICK = { rounds: 1, roundMs: 300, warmUpMs: 300 }
const SERVERS = [1, 3]
/** The sides besides `fenbu`, which runs Raft. A single server sends no messages, so they run only on three. */
const OTHER_PROTOCOLS = ['zab', 'paxos']
const IN_FLIGHT = [1, 256]
const KEYS = 1000
const VALUE = Buffer.alloc(100, 0x61)
const SERVER = fileURLToPath(new URL('./consensus/server.js', import.meta.url))
const CLI = fileURLToPath(new URL('../dist/cli/main.js', import.meta.url))

export async function run({ log, quick, only }) {
  const plan = quick ? QUICK : FULL
  const withEtcd = only === undefined || only.includes('etcd')
  if (withEtcd) await peers(['@grpc/grpc-js'], log)
  const folder = await mkdtemp(join(process.env.FENBU_BENCH_FOLDER ?? tmpdir(), 'fenbu-bench-'))
  const disk = await openDiskLog(join(folder, 'bare'))
  const figures = []
  try {
    for (const servers of SERVERS) {
      const sides = []
      for (const consensus of servers > 1 ? ['raft', ...OTHER_PROTOCOLS] : ['raft'])
        sides.push(await fenbu(join(folder, `${consensus}-${servers}`), servers, consensus))
      if (withEtcd) sides.push(await etcd(join(folder, `etcd-${servers}`), servers))
      sides.push(bareLog(disk.log.stream(`bare ${servers}`)))
      try {
        for (const inFlight of IN_FLIGHT) figures.push(await compare(sides, servers, inFlight, plan, log))
      } finally {
        for (const { stop } of sides) await stop()
      }
    }
    return { bench: 'consensus', figures }
  } finally {
    await disk.close()
    await rm(folder, { recursive: true, force: true })
  }
}

export function report({ figures }) {
  const rows = figures.map(({ servers, inFlight, sides, ratios }) => [
    servers,
    inFlight,
    sides.fenbu.perSecond,
    `${sides.fenbu.p50Ms} ms`,
    ratios.etcd ?? '-',
    ratios.log,
    `${sides.fenbu.clientCores}${sides.etcd ? ` / ${sides.etcd.clientCores}` : ''}`,
  ])
  const heading = [
    'servers',
    'in flight',
    'changes/s',
    'p50',
    'fenbu ÷ etcd',
    'fenbu ÷ the bare log',
    'cores of the client, fenbu / etcd',
  ]
  const protocolRows = figures.flatMap(({ inFlight, sides, againstRaft }) =>
    Object.entries(againstRaft).map(([name, ratio]) => [
      name,
      inFlight,
      sides[name].perSecond,
      `${sides[name].p50Ms} ms`,
      ratio,
      rounded(sides.fenbu.serverUs / sides[name].serverUs),
    ]),
  )
  return `${table(heading, rows)}

The table above is for Raft. The other protocols, on three servers and in the same alternating rounds:

${table(['--consensus', 'in flight', 'changes/s', 'p50', 'this ÷ Raft', 'the same for each second of server CPU'], protocolRows)}

Writes of ${VALUE.length} bytes, fsynced on a majority before the reply. fenbu's client is connected to the leader, etcd's to its first
member. All servers share one machine and one disk. etcd is Debian's, called through
@grpc/grpc-js, whose cost is part of its figure; the last column gives the CPU use of fenbu's client and of etcd's. The bare log is one
write-ahead log in one process, which shows the limit of the disk.`
}

async function compare(sides, servers, inFlight, { rounds, roundMs, warmUpMs }, log) {
  const seen = Object.fromEntries(sides.map(({ name }) => [name, []]))
  for (const side of sides) await load(side, inFlight, warmUpMs)
  for (let round = 0; round < rounds; round++)
    for (const side of sides) seen[side.name].push(await load(side, inFlight, roundMs))
  const of = (name, what) => rounded(median(seen[name].map((one) => one[what])))
  const ratio = (name, other) =>
    seen[other] && rounded(median(seen[name].map(({ perSecond }, i) => perSecond / seen[other][i].perSecond)))
  const figures = Object.fromEntries(
    sides.map(({ name }) => [
      name,
      {
        perSecond: of(name, 'perSecond'),
        p50Ms: of(name, 'p50Ms'),
        clientCores: of(name, 'clientCores'),
        ...(seen[name][0].serverUs !== undefined && { serverUs: of(name, 'serverUs') }),
      },
    ]),
  )
  log(`${servers} servers, ${inFlight} in flight: ${JSON.stringify(figures)}`)
  const againstRaft = OTHER_PROTOCOLS.filter((name) => seen[name]).map((name) => [name, ratio(name, 'fenbu')])
  const ratios = { etcd: ratio('fenbu', 'etcd'), log: ratio('fenbu', 'log') }
  return { servers, inFlight, sides: figures, ratios, againstRaft: Object.fromEntries(againstRaft) }
}

/** Keeps a number of writes in flight for a while. */
async function load({ put, serverCpuUs }, inFlight, forMs) {
  const serversBeforeUs = await serverCpuUs?.()
  const cpu = process.cpuUsage()
  const startedMs = performance.now()
  const tookMs = []
  await Promise.all(
    Array.from({ length: inFlight }, async (_, worker) => {
      for (let i = worker, nowMs = performance.now(); nowMs - startedMs < forMs; i += inFlight) {
        await put(`key ${i % KEYS}`, VALUE)
        const laterMs = performance.now()
        tookMs.push(laterMs - nowMs)
        nowMs = laterMs
      }
    }),
  )
  const elapsedMs = performance.now() - startedMs
  const { user, system } = process.cpuUsage(cpu)
  return {
    perSecond: (tookMs.length / elapsedMs) * 1000,
    p50Ms: median(tookMs),
    clientCores: (user + system) / 1000 / elapsedMs,
    serverUs: serverCpuUs && ((await serverCpuUs()) - serversBeforeUs) / tookMs.length,
  }
}

async function fenbu(folder, count, consensus) {
  const ports = await Promise.all(Array.from({ length: count }, freePort))
  const members = ports.map((port) => `127.0.0.1:${port}`).join()
  const children = ports.map(
    (port, i) => new Child(SERVER, [join(folder, String(i)), String(port), members, consensus]),
  )
  await Promise.all(children.map((child) => child.answer()))
  const map = connect(`fenbu://${await leaderOf(members.split(','))}`, { timeoutMs: 30_000 })
  const stop = async () => {
    await map.close()
    await Promise.all(children.map((child) => child.stop()))
  }
  const serverCpuUs = async () =>
    (await Promise.all(children.map((child) => child.ask('cpu')))).reduce((a, b) => a + b)
  return {
    serverCpuUs,
    name: consensus === 'raft' ? 'fenbu' : consensus,
    put: (key, value) => map.put(key, value),
    stop,
  }
}

/** The address of the map's leader. A client of a follower pays one more hop, which would blur the comparison. */
async function leaderOf(addresses) {
  const { stdout } = await promisify(execFile)(process.execPath, [
    CLI,
    'cluster',
    'status',
    '--url',
    addresses[0],
    '--json',
  ])
  const { leader, voters } = JSON.parse(stdout).groups.find(({ name }) => name === 'kv')
  return voters.find(({ id }) => id === leader).address
}

async function etcd(folder, count) {
  const { ports, stop } = await startEtcd(folder, count)
  const client = await etcdClient(ports[0])
  return {
    name: 'etcd',
    put: client.put,
    async stop() {
      client.close()
      await stop()
    },
  }
}

function bareLog(stream) {
  const put = (_key, value) => stream.append([value])
  return { name: 'log', put, stop: () => stream.truncatePrefix(stream.lastIndex) }
}
