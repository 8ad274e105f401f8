// Queue clients as applications use them: ours against amqplib on both brokers, and BullMQ on a Redis that syncs every write.
import { fileURLToPath } from 'node:url'
import { Child } from '../harness/child.js'
import { ratioCell, table } from '../harness/page.js'
import { peers } from '../harness/peers.js'
import { startRedis } from '../harness/redis.js'
import { compareRates, median, ratiosIn, rounded } from '../harness/statistics.js'
import { cpuUs, RABBITMQ_VERSION } from './brokers.js'

export const title = 'Message queue clients'

const PROGRAM = fileURLToPath(new URL('./client-process.js', import.meta.url))
const LOADS = {
  many: { inFlight: 1_000, concurrency: 200, forMs: 1_000 },
  one: { inFlight: 1, concurrency: 1, forMs: 500 },
}
const ROUNDS = 5
const QUICK_MS = 100
const SERVERS = { fenbu: "fenbu's broker", rabbitmq: 'RabbitMQ', redis: 'Redis' }

/** Starts its own Redis, unless `brokers` is only ours. */
export async function measure(brokers, { log, quick }) {
  const versions = await peers(['amqplib', 'bullmq', 'ioredis'], log)
  const redis = brokers.length > 1 && (await startRedis(['--appendonly', 'yes', '--appendfsync', 'always']))
  const sides = [
    ...brokers.flatMap((server) => ['fenbu', 'amqplib'].map((stack) => ({ stack, server }))),
    ...(redis ? [{ stack: 'bullmq', server: { ...redis, name: 'redis' } }] : []),
  ].map(({ stack, server }) => ({
    name: `${stack} on ${server.name}`,
    server,
    child: new Child(PROGRAM, [stack, `${server.port}`]),
  }))
  try {
    const [many, one] = [await rounds(sides, 'many', quick, log), await rounds(sides, 'one', quick, log)]
    return {
      versions,
      many: summary(many),
      one: summary(one),
      ratios: { many: ratiosIn(comparisonsOf(many)), one: ratiosIn(comparisonsOf(one)) },
      comparisons: { many: comparisonsOf(many), one: comparisonsOf(one) },
    }
  } finally {
    for (const { child } of sides) await child.stop()
    if (redis) await redis.stop()
  }
}

/** The measurements of each side, without the first round, which warms up. */
async function rounds(sides, name, quick, log) {
  const load = quick ? { ...LOADS[name], forMs: QUICK_MS } : LOADS[name]
  const found = Object.fromEntries(sides.map((side) => [side.name, []]))
  for (let round = 0; round <= (quick ? 1 : ROUNDS); round++)
    for (const side of round % 2 === 0 ? sides : [...sides].reverse()) {
      const beforeUs = cpuUs(side.server)
      const { count, ms, cpuUs: clientUs } = await side.child.ask(load)
      const serverUs = cpuUs(side.server) - beforeUs
      if (round === 0) continue
      const perSecond = (count * 1_000) / ms
      found[side.name].push({ perSecond, clientUs: clientUs / count, serverUs: serverUs / count })
      log(
        `clients, ${load.inFlight} in flight, round ${round}, ${side.name}: ${Math.round(perSecond)} per second`,
      )
    }
  return found
}

function summary(found) {
  const medians = (all) => ({
    perSecond: Math.round(median(all.map(({ perSecond }) => perSecond))),
    clientUs: rounded(median(all.map(({ clientUs }) => clientUs))),
    serverUs: rounded(median(all.map(({ serverUs }) => serverUs))),
  })
  return Object.fromEntries(Object.entries(found).map(([name, all]) => [name, medians(all)]))
}

function comparisonsOf(found) {
  const ratesOf = (name) => found[name].map(({ perSecond }) => perSecond)
  const ratio = (ours, theirs) => found[theirs] && compareRates(ratesOf(ours), ratesOf(theirs))
  return {
    amqplibOnFenbu: ratio('fenbu on fenbu', 'amqplib on fenbu'),
    amqplibOnRabbitMq: ratio('fenbu on rabbitmq', 'amqplib on rabbitmq'),
    bullmq: ratio('fenbu on fenbu', 'bullmq on redis'),
  }
}

export function report({ versions, many, one, comparisons }) {
  const clients = {
    fenbu: 'fenbu',
    amqplib: `amqplib ${versions.amqplib}`,
    bullmq: `BullMQ ${versions.bullmq}`,
  }
  const cell = ({ perSecond, clientUs, serverUs }) => `${perSecond} (${clientUs} µs, ${serverUs} µs)`
  const rows = Object.keys(many).map((name) => {
    const [stack, server] = name.split(' on ')
    return [clients[stack], SERVERS[server], cell(many[name]), cell(one[name])]
  })
  const compared = [
    ["amqplib, both on fenbu's broker", 'amqplibOnFenbu'],
    ['amqplib, both on RabbitMQ', 'amqplibOnRabbitMq'],
    ["BullMQ on Redis, with fenbu on fenbu's broker", 'bullmq'],
  ]
    .filter(([, key]) => comparisons.many[key] !== undefined)
    .map(([name, key]) => [name, ratioCell(comparisons.many[key]), ratioCell(comparisons.one[key])])
  const loaded = `${LOADS.many.inFlight} in flight`
  return `${table(['client', 'server', `messages per second, ${loaded}`, 'one at a time'], rows)}

${table(['compared with', `fenbu ÷ this, ${loaded}`, 'fenbu ÷ this, one at a time'], compared)}

${METHOD}`
}

const METHOD = `One process sends JSON orders of about 170 bytes to a durable queue, and consumes them with an asynchronous handler. A message is in flight until it is confirmed and handled, and each must arrive once and unchanged. Under load the concurrency and the prefetch are ${LOADS.many.concurrency}, otherwise 1. In brackets is the CPU time for each message, of the client and of the server.

- fenbu uses \`queue.send\` and \`queue.consume\`, with defaults for all other options.
- amqplib uses two connections with \`noDelay\`, a confirm channel with callbacks, and one \`ack\` for each message. Its messages are persistent and mandatory, with the same properties as fenbu's.
- BullMQ uses \`queue.add\` with \`removeOnComplete\` and one \`Worker\`. Its Redis runs with \`appendonly yes\` and \`appendfsync always\`.
- RabbitMQ is conda-forge's ${RABBITMQ_VERSION} with classic queues and without plugins.`
