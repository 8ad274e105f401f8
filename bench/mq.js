// The message broker against RabbitMQ 4, interleaved in one run: one connection publishes, another one consumes.
import { ratioCell, table } from './harness/page.js'
import { compareRates, median, quantile, rounded } from './harness/statistics.js'
import { cpuUs, RABBITMQ_VERSION, residentBytes, startFenbu, startRabbitMq } from './mq/brokers.js'
import * as clients from './mq/clients.js'
import { message, RawClient } from './mq/raw-client.js'

export const title = 'Message queue'
export const help = `--only fenbu   without RabbitMQ and BullMQ
--only clients the clients alone, in about a minute; --only broker leaves them out; both combine with fenbu`

const FULL = { rounds: 5, roundMs: 1_500, warmUpMs: 1_500, backlog: 1_000_000, idle: 1_000, idleMs: 5_000 }
const QUICK = { rounds: 1, roundMs: 200, warmUpMs: 100, backlog: 20_000, idle: 50, idleMs: 100 }
const PER_WRITE = 50
/** Maximum number of messages in flight: published but not yet delivered or confirmed. */
const WINDOW = { transient: 20_000, durable: 2_000 }
const PACE = { perSecond: 5_000, everyMs: 2 }

/** `key` names the ratio: fenbu's deliveries per second divided by RabbitMQ's. */
const CASES = {
  'transient, 16 B': { key: 'transient16', bytes: 16 },
  'transient, 16 B, acknowledged by fifty': { key: 'acks16', bytes: 16, acknowledges: 50 },
  'transient, 16 B, each acknowledged': { key: 'ackEach16', bytes: 16, acknowledges: 'each' },
  'transient, 1 KiB': { key: 'transient1k', bytes: 1024 },
  'transient, 16 B, to ten queues': { key: 'fanout', bytes: 16, queues: 10 },
  'durable, confirmed, 16 B': { key: 'durable16', bytes: 16, acknowledges: 50, isDurable: true },
  'durable, confirmed, 1 KiB': { key: 'durable1k', bytes: 1024, acknowledges: 50, isDurable: true },
}
const FANOUT = 'amq.fanout'

export async function run({ log, quick, only = [] }) {
  if (only.some((one) => !['fenbu', 'broker', 'clients'].includes(one)))
    throw new Error('--only takes fenbu, broker and clients')
  const isAlone = only.includes('fenbu')
  const parts = only.filter((one) => one !== 'fenbu')
  const runs = (part) => parts.length === 0 || parts.includes(part)
  const size = quick ? QUICK : FULL
  const brokers = [await startFenbu(), ...(isAlone ? [] : [await startRabbitMq()])]
  try {
    return {
      bench: 'mq',
      ...(runs('broker') && (await measureBrokers(brokers, size, log))),
      ...(runs('clients') && { clients: await clients.measure(brokers, { log, quick }) }),
    }
  } finally {
    for (const broker of brokers) await broker.stop()
  }
}

async function measureBrokers(brokers, size, log) {
  const flows = await measureFlows(brokers, size, log)
  const latency = await measureLatency(brokers, size, log)
  const idle = await measureIdle(brokers, size, log)
  const backlog = await measureBacklogs(brokers, size, log)
  const readyMs = Object.fromEntries(brokers.map(({ name, readyMs: ms }) => [name, Math.round(ms)]))
  const ratios = brokers.length > 1 ? ratiosOf(flows, backlog) : undefined
  const ramPerMessage = backlog.fenbu.bytesPerMessage
  return { ratios, ramPerMessage, flows, latency, idle, backlog, readyMs }
}

/** Ours in units of RabbitMQ's: above 1 is faster. */
function ratiosOf(flows, { fenbu, rabbitmq }) {
  const ofFlows = Object.entries(CASES).map(([name, { key }]) => [key, flows[name].ratio])
  return {
    ...Object.fromEntries(ofFlows),
    backlogFill: rounded(rabbitmq.fillS / fenbu.fillS),
    backlogDrain: rounded(rabbitmq.drainS / fenbu.drainS),
  }
}

async function measureFlows(brokers, { rounds, roundMs, warmUpMs }, log) {
  const results = {}
  for (const [name, flow] of Object.entries(CASES)) {
    const found = Object.fromEntries(brokers.map((broker) => [broker.name, { rates: [], cpu: [] }]))
    for (const broker of brokers) await runFlow(broker, flow, warmUpMs)
    for (let round = 0; round < rounds; round++)
      for (const broker of round % 2 === 0 ? brokers : [...brokers].reverse()) {
        const { rate, us } = await runFlow(broker, flow, roundMs)
        found[broker.name].rates.push(rate)
        found[broker.name].cpu.push(us)
        log(
          `${name}, round ${round + 1}, ${broker.name}: ${Math.round(rate)} per second, ${us.toFixed(1)} us`,
        )
      }
    results[name] = compared(found, ({ rates, cpu }) => ({
      perSecond: Math.round(median(rates)),
      cpuUs: rounded(median(cpu)),
    }))
    if (found.rabbitmq) Object.assign(results[name], compareRates(found.fenbu.rates, found.rabbitmq.rates))
  }
  return results
}

function compared(found, summary) {
  return Object.fromEntries(Object.entries(found).map(([name, one]) => [name, summary(one)]))
}

/**
 * Deliveries per second, and the broker's CPU time per delivery. A cluster has `pids`, and its quorum queue is declared at
 * `leaderPort`.
 */
export async function runFlow(broker, { bytes, acknowledges, isDurable = false, queues: copies = 1 }, forMs) {
  const [publishing, consuming] = [await RawClient.open(broker.port), await RawClient.open(broker.port)]
  const queues = Array.from({ length: copies }, (_, at) => `bench-${performance.now()}-${at}`)
  const declaring = await RawClient.open(broker.leaderPort ?? broker.port)
  const brokerUs = () => (broker.pids ?? [broker.pid]).reduce((sum, pid) => sum + cpuUs({ pid }), 0)
  for (const queue of queues) {
    await declaring.declare(queue, isDurable, broker.leaderPort !== undefined)
    if (copies > 1) await publishing.bind(queue, FANOUT)
    await consuming.consume(queue, acknowledges === undefined ? 0 : 1000, acknowledges)
  }
  if (isDurable) await publishing.confirm()
  const one = message(queues[0], Buffer.alloc(bytes, 0x61), isDurable, copies > 1 ? FANOUT : '')
  const some = Buffer.concat(Array.from({ length: PER_WRITE }, () => one))
  const window = (isDurable ? WINDOW.durable : WINDOW.transient) / copies
  let published = 0
  let isDone = false
  const publish = () => {
    const delivered = consuming.delivered / copies
    const done = isDurable ? Math.min(publishing.confirmed, delivered) : delivered
    for (; !isDone && published - done < window; published += PER_WRITE) publishing.write(some)
  }
  publishing.onProgress = publish
  consuming.onProgress = publish
  publish()
  await passed(forMs / 4)
  const [startMs, startUs, before] = [performance.now(), brokerUs(), consuming.delivered]
  await passed(forMs)
  const count = consuming.delivered - before
  const rate = (count * 1000) / (performance.now() - startMs)
  const us = (brokerUs() - startUs) / count
  isDone = true
  while (consuming.delivered < published * copies) await passed(5)
  for (const queue of queues) await publishing.delete(queue)
  for (const client of [declaring, publishing, consuming]) client.end()
  return { rate, us }
}

/** Memory per idle connection with one channel, and the broker's load meanwhile. */
async function measureIdle(brokers, { idle, idleMs }, log) {
  const found = {}
  for (const broker of brokers) {
    const beforeBytes = residentBytes(broker)
    const clients = []
    while (clients.length < idle) clients.push(await RawClient.open(broker.port))
    const connectionKb = rounded((residentBytes(broker) - beforeBytes) / idle / 1024)
    const [startMs, startUs] = [performance.now(), cpuUs(broker)]
    await passed(idleMs)
    const cpuPercent = rounded((cpuUs(broker) - startUs) / (performance.now() - startMs) / 10)
    found[broker.name] = { connections: idle, connectionKb, cpuPercent }
    log(`idle connections, ${broker.name}: ${JSON.stringify(found[broker.name])}`)
    for (const client of clients) client.end()
  }
  return found
}

/** Latency from publish to delivery, at a constant rate. */
async function measureLatency(brokers, { rounds, roundMs }, log) {
  const found = Object.fromEntries(brokers.map((broker) => [broker.name, { p50: [], p99: [] }]))
  for (let round = 0; round < rounds; round++)
    for (const broker of brokers) {
      const client = await RawClient.open(broker.port)
      const queue = `latency-${performance.now()}`
      await client.declare(queue, false)
      await client.consume(queue, 0, undefined)
      const one = message(queue, Buffer.alloc(16, 0x61), false)
      const [sentMs, took] = [[], []]
      client.onProgress = () => {
        while (took.length < client.delivered) took.push(performance.now() - sentMs[took.length])
      }
      const endMs = performance.now() + roundMs
      while (performance.now() < endMs) {
        for (let i = 0; i < (PACE.perSecond * PACE.everyMs) / 1000; i++) {
          sentMs.push(performance.now())
          client.write(one)
        }
        await passed(PACE.everyMs)
      }
      while (took.length < sentMs.length) await passed(1)
      took.sort((a, b) => a - b)
      found[broker.name].p50.push(quantile(took, 0.5))
      found[broker.name].p99.push(quantile(took, 0.99))
      log(`latency, round ${round + 1}, ${broker.name}: ${quantile(took, 0.5).toFixed(2)} ms`)
      await client.delete(queue)
      client.end()
    }
  return compared(found, ({ p50, p99 }) => ({ p50Ms: rounded(median(p50)), p99Ms: rounded(median(p99)) }))
}

/** Fills a durable queue with persistent messages, measures the memory, and empties it again. */
async function measureBacklogs(brokers, { backlog: count }, log) {
  const results = {}
  for (const broker of brokers) {
    const publishing = await RawClient.open(broker.port)
    await publishing.declare('backlog', true)
    await publishing.confirm()
    const one = message('backlog', Buffer.alloc(16, 0x61), true)
    const some = Buffer.concat(Array.from({ length: PER_WRITE }, () => one))
    const [beforeBytes, startMs] = [residentBytes(broker), performance.now()]
    let published = 0
    await new Promise((resolve) => {
      const publish = () => {
        for (; published < count && published - publishing.confirmed < 5_000; published += PER_WRITE)
          publishing.write(some)
        if (publishing.confirmed >= count) resolve()
      }
      publishing.onProgress = publish
      publish()
    })
    const fillS = (performance.now() - startMs) / 1000
    const bytesPerMessage = Math.round((residentBytes(broker) - beforeBytes) / count)
    const consuming = await RawClient.open(broker.port)
    const drainMs = performance.now()
    await consuming.consume('backlog', 1000, 50)
    await new Promise((resolve) => {
      consuming.onProgress = () => consuming.delivered >= count && resolve()
    })
    const drainS = (performance.now() - drainMs) / 1000
    results[broker.name] = { count, fillS: rounded(fillS), drainS: rounded(drainS), bytesPerMessage }
    log(`backlog, ${broker.name}: ${JSON.stringify(results[broker.name])}`)
    consuming.end()
    await publishing.delete('backlog')
    publishing.end()
  }
  return results
}

function passed(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

/** One section of the page for each part that ran. */
export function sections(result) {
  return [
    result.flows && { name: 'mq --only broker', title, text: brokerReport(result) },
    result.clients && {
      name: 'mq --only clients',
      title: clients.title,
      text: clients.report(result.clients),
    },
  ].filter(Boolean)
}

export function report(result) {
  return sections(result)
    .map(({ text }) => text)
    .join('\n\n')
}

function brokerReport({ flows, latency, idle, backlog, readyMs }) {
  const other = (value, show) => (value === undefined ? '' : show(value))
  const rows = Object.entries(flows).map(([name, { fenbu, rabbitmq, ...comparison }]) => [
    name,
    `${fenbu.perSecond} (${fenbu.cpuUs} µs)`,
    other(rabbitmq, ({ perSecond, cpuUs: us }) => `${perSecond} (${us} µs)`),
    ratioCell(comparison),
  ])
  const figures = [
    ['median latency at 5,000 messages per second, ms', (one) => one.p50Ms, latency],
    ['its p99, ms', (one) => one.p99Ms, latency],
    [`seconds to fill a queue with ${backlog.fenbu.count} messages`, (one) => one.fillS, backlog],
    ['seconds to empty it', (one) => one.drainS, backlog],
    // A garbage collection during the run can leave the resident set smaller than it was.
    [
      'memory for each of those messages, bytes',
      (one) => (one.bytesPerMessage > 0 ? one.bytesPerMessage : 'no growth'),
      backlog,
    ],
    [`memory for each of ${idle.fenbu.connections} idle connections, KiB`, (one) => one.connectionKb, idle],
    ['CPU use with those connections, % of one core', (one) => one.cpuPercent, idle],
    ['time from the start until it listens, ms', (ms) => ms, readyMs],
  ]
  const more = figures.map(([name, show, of]) => [name, show(of.fenbu), other(of.rabbitmq, show)])
  return `${table(['messages of one publisher as they reach one consumer', 'fenbu, per second', 'RabbitMQ, per second', 'fenbu ÷ RabbitMQ'], rows)}

${table(['', 'fenbu', 'RabbitMQ'], more)}

RabbitMQ is conda-forge's ${RABBITMQ_VERSION} with classic queues and without plugins. The broker's CPU time for each message is in brackets. Durable messages are fsynced before they are confirmed.
Memory is the change of the resident set. fenbu pages a backlog to disk.`
}
