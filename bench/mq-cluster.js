// The broker of three fenbu servers against quorum queues on three RabbitMQ nodes: throughput, fail-over and memory.
import { connect } from '../dist/mq/index.js'
import { ratioCell, table } from './harness/page.js'
import { publish } from './harness/published.js'
import { compareRates, median, rounded } from './harness/statistics.js'
import { RABBITMQ_VERSION, residentBytes, startFenbuCluster, startRabbitMqCluster } from './mq/brokers.js'
import { runFlow } from './mq.js'

export const title = 'Message queue on a cluster'
export const help = '--only PARTS   some of throughput, failover and delayed; with fenbu, without RabbitMQ'

const FULL = { rounds: 5, roundMs: 1_200, warmUpMs: 1_000, kills: 7, delayed: 1_000_000 }
const QUICK = { rounds: 1, roundMs: 200, warmUpMs: 100, kills: 1, delayed: 10_000 }
const PARTS = ['throughput', 'failover', 'delayed']
const FLOW = { bytes: 1024, acknowledges: 50, isDurable: true }
/** The member to which the clients connect, counted from the leader. */
const CASES = {
  'clients at the leader': { key: 'quorum1k', offset: 0 },
  'clients at a follower': { key: 'quorum1kAtFollower', offset: 1 },
}
const DELAY_MS = 3_600_000
const SENDS_IN_FLIGHT = 2_000

export async function run({ log, quick, only = [] }) {
  const unknown = only.find((part) => ![...PARTS, 'fenbu'].includes(part))
  if (unknown) throw new Error(`--only takes ${PARTS.join(', ')} and fenbu, not ${unknown}`)
  const wants = (part) => only.includes(part) || !PARTS.some((one) => only.includes(one))
  const size = quick ? QUICK : FULL
  const clusters = [await startFenbuCluster(publish())]
  try {
    // First, while the servers are fresh: a process keeps memory that it has once used.
    const delayed = wants('delayed') ? await measureDelayed(clusters[0], size, log) : undefined
    if (!only.includes('fenbu') && (wants('throughput') || wants('failover')))
      clusters.push(await startRabbitMqCluster(3))
    const flows = wants('throughput') ? await measureFlows(clusters, size, log) : {}
    const failover = wants('failover') ? await measureFailovers(clusters, size, log) : {}
    const ratios = Object.fromEntries(
      Object.entries(flows).map(([name, { ratio }]) => [CASES[name].key, ratio]),
    )
    return {
      bench: 'mq-cluster',
      ratios,
      failoverMs: failover.fenbu?.medianMs,
      bytesPerDelayedMessage: delayed?.bytesPerMessage,
      flows,
      failover,
      delayed,
    }
  } finally {
    for (const cluster of clusters) await cluster.stop()
  }
}

async function measureFlows(clusters, { rounds, roundMs, warmUpMs }, log) {
  const results = {}
  for (const [name, { offset }] of Object.entries(CASES)) {
    const flow = async (cluster, forMs) => {
      const { ports } = cluster
      const leader = await cluster.leader()
      const at = { port: ports[(leader + offset) % ports.length], leaderPort: ports[leader] }
      return await runFlow({ ...at, pids: cluster.pids() }, FLOW, forMs)
    }
    const found = Object.fromEntries(clusters.map((cluster) => [cluster.name, []]))
    for (const cluster of clusters) await flow(cluster, warmUpMs)
    for (let round = 0; round < rounds; round++)
      for (const cluster of round % 2 === 0 ? clusters : clusters.toReversed()) {
        const { rate, us } = await flow(cluster, roundMs)
        found[cluster.name].push({ rate, us })
        log(
          `${name}, round ${round + 1}, ${cluster.name}: ${Math.round(rate)} per second, ${us.toFixed(1)} us`,
        )
      }
    results[name] = Object.fromEntries(
      Object.entries(found).map(([who, all]) => [
        who,
        {
          perSecond: Math.round(median(all.map(({ rate }) => rate))),
          cpuUs: rounded(median(all.map(({ us }) => us))),
        },
      ]),
    )
    const ratesOf = (who) => found[who].map(({ rate }) => rate)
    if (found.rabbitmq) Object.assign(results[name], compareRates(ratesOf('fenbu'), ratesOf('rabbitmq')))
  }
  return results
}

async function measureFailovers(clusters, { kills }, log) {
  const times = new Map(clusters.map(({ name }) => [name, []]))
  for (let round = 0; round < kills; round++)
    for (const cluster of clusters) {
      const ms = await failOver(cluster, `failover-${round}`)
      times.get(cluster.name).push(ms)
      log(`failover, ${cluster.name}: ${ms} ms`)
    }
  return Object.fromEntries([...times].map(([name, allMs]) => [name, { medianMs: median(allMs), allMs }]))
}

/** Returns the time from kill -9 of a new queue's leader until a message that was sent after it is confirmed, in ms. */
async function failOver(cluster, name) {
  const leader = await cluster.leader()
  const declaring = clientOf(cluster, [leader])
  await declaring.queue(name, { replicated: true }).send('declares the queue')
  await declaring.close()
  const sending = clientOf(cluster, [leader + 1, leader + 2])
  const queue = sending.queue(name, { replicated: true })
  await queue.send('before')

  const killedMs = performance.now()
  await cluster.kill(leader)
  await queue.send('after', { timeoutMs: 60_000 })
  const ms = Math.round(performance.now() - killedMs)

  await sending.close()
  await cluster.start(leader)
  return ms
}

/** Growth of the resident memory of the member that grows most, for each message that waits for its delay. */
async function measureDelayed(cluster, { delayed: count }, log) {
  const mq = clientOf(cluster, [await cluster.leader()])
  const queue = mq.queue('reminders', { replicated: true })
  await queue.send(0, { delayMs: DELAY_MS })
  const resident = () => cluster.pids().map((pid) => residentBytes({ pid }))
  let sent = 0
  const sendUpTo = async (last) => {
    const send = async () => {
      while (sent < last) await queue.send(++sent, { delayMs: DELAY_MS, timeoutMs: 60_000 })
    }
    await Promise.all(Array.from({ length: SENDS_IN_FLIGHT }, send))
    await cluster.leader()
    return resident()
  }
  const [fresh, halfway, full] = [resident(), await sendUpTo(count / 2), await sendUpTo(count)]
  await mq.close()
  const growth = (from, messages) =>
    full.map((bytes, member) => Math.round((bytes - from[member]) / messages))
  const [perMember, inSecondHalf] = [growth(fresh, count), growth(halfway, count / 2)]
  log(
    `delayed messages: ${perMember.join(', ')} bytes each on the members; in the second half ${inSecondHalf.join(', ')}`,
  )
  return {
    count,
    bytesPerMessage: Math.max(...perMember),
    inSecondHalf: Math.max(...inSecondHalf),
    perMember,
  }
}

function clientOf({ ports }, members) {
  const hosts = members.map((member) => `127.0.0.1:${ports[member % ports.length]}`)
  return connect(`amqp://${hosts.join()}`)
}

export function report({ flows, failover, delayed }) {
  const rate = (one) => (one === undefined ? '' : `${one.perSecond} (${one.cpuUs} µs)`)
  const rows = Object.entries(flows).map(([name, { fenbu, rabbitmq, ...comparison }]) => [
    name,
    rate(fenbu),
    rate(rabbitmq),
    ratioCell(comparison),
  ])
  const kills = (one) =>
    one === undefined ? '' : `${one.medianMs} (${Math.min(...one.allMs)}–${Math.max(...one.allMs)})`
  const more = [
    [
      `failover after kill -9 of the leader, ms: median (range) of ${failover.fenbu?.allMs.length ?? 0} kills each`,
      kills(failover.fenbu),
      kills(failover.rabbitmq),
      failover.fenbu && failover.rabbitmq
        ? rounded(failover.rabbitmq.medianMs / failover.fenbu.medianMs)
        : '',
    ],
    [
      `memory for each of ${delayed?.count ?? 'no'} delayed messages, bytes`,
      delayed?.bytesPerMessage ?? '',
      '',
      '',
    ],
    ['the same for the second half of them', delayed?.inSecondHalf ?? '', '', ''],
  ]
  return `${table(['replicated, confirmed messages of 1 KiB', 'fenbu, per second', 'RabbitMQ, per second', 'fenbu ÷ RabbitMQ'], rows)}

${table(['', 'fenbu', 'RabbitMQ', 'fenbu ÷ RabbitMQ'], more)}

Three fenbu servers and three nodes of RabbitMQ ${RABBITMQ_VERSION} with a quorum queue share one machine and one disk with the clients.
One connection publishes with up to 2,000 messages in flight, and one consumes and acknowledges. The CPU time of all three servers
for each message is in brackets. Failover is the time until fenbu's client, connected to the other two servers, gets a confirm for
a message that it sent after the kill. A new leader of fenbu [waits 400 ms](../internals/broker.md#failover) for the lease of the old one. Memory is the growth of the resident set from a fresh start, on the member that grows most;
most of it is buffers of a fixed size, which the first half of the messages fills.`
}
