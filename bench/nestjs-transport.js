// FenbuTransport against Transport.RMQ, with the same controller and Nest's own client.
import { fileURLToPath } from 'node:url'
import { Child } from './harness/child.js'
import { table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { median, rounded } from './harness/statistics.js'
import { RABBITMQ_VERSION, startFenbu, startRabbitMq } from './mq/brokers.js'

export const title = 'NestJS transport'
export const help = '--only NAMES   the brokers: fenbu, rabbitmq'

const PROGRAM = fileURLToPath(new URL('./nestjs-transport/server.js', import.meta.url))
const BROKERS = {
  fenbu: { label: "fenbu's broker", start: startFenbu },
  rabbitmq: { label: 'RabbitMQ', start: startRabbitMq },
}
const LOADS = {
  'events, 500 in flight': { method: 'emit', inFlight: 500 },
  'requests, 500 in flight': { method: 'send', inFlight: 500 },
  'requests, one at a time': { method: 'send', inFlight: 1 },
}
const PREFETCH = 100
const PLANS = { full: { warmUps: 2, rounds: 7, forMs: 400 }, quick: { warmUps: 0, rounds: 1, forMs: 100 } }

export async function run({ log, quick, only = Object.keys(BROKERS) }) {
  const unknown = only.find((name) => !Object.hasOwn(BROKERS, name))
  if (unknown !== undefined) throw new Error(`no broker ${unknown}`)
  const versions = await peers(['@nestjs/microservices', 'amqplib', 'amqp-connection-manager'], log)

  // Nest's client logs to stdout, where the report goes.
  const { Logger } = await import('@nestjs/common')
  Logger.overrideLogger(false)

  const rows = {}
  for (const { label, start } of only.map((name) => BROKERS[name])) {
    const broker = await start()
    const sides = []
    try {
      for (const name of ['fenbu', 'rmq']) sides.push(await openSide(name, broker.port))
      for (const [name, load] of Object.entries(LOADS)) {
        log(`${name}, ${label}`)
        rows[`${name}, ${label}`] = await compare(sides, load, quick ? PLANS.quick : PLANS.full)
      }
    } finally {
      for (const side of sides) await side.close()
      await broker.stop()
    }
  }
  return { versions, rows }
}

async function openSide(name, port) {
  const { ClientProxyFactory, Transport } = await import('@nestjs/microservices')
  const { lastValueFrom } = await import('rxjs')
  const url = `amqp://guest:guest@127.0.0.1:${port}`
  const queue = `orders-${name}`
  const server = new Child(PROGRAM, [name, url, queue, `${PREFETCH}`])
  await server.answer()
  const options = {
    urls: [url],
    queue,
    persistent: true,
    socketOptions: { connectionOptions: { noDelay: true } },
  }
  const client = ClientProxyFactory.create({ transport: Transport.RMQ, options })
  await client.connect()
  let sent = 0

  async function sendUntil(method, endMs) {
    while (performance.now() < endMs) {
      const order = { number: sent++, customer: 'ada', lines: [{ sku: 'tea-green-250', quantity: 2 }] }
      const answer = await lastValueFrom(client[method](method, order))
      if (method === 'send' && answer.number !== order.number) throw new Error(`${name}: a wrong answer`)
    }
  }

  return {
    name,
    async round({ method, inFlight }, forMs) {
      const before = { sent, cpuUs: await server.ask(sent), ms: performance.now() }
      await Promise.all(Array.from({ length: inFlight }, () => sendUntil(method, before.ms + forMs)))
      const cpuUs = (await server.ask(sent)) - before.cpuUs
      const count = sent - before.sent
      return { perSecond: (count * 1_000) / (performance.now() - before.ms), cpuUs: cpuUs / count }
    },
    close: () => Promise.all([client.close(), server.stop()]),
  }
}

async function compare(sides, load, { warmUps, rounds, forMs }) {
  const found = []
  for (let round = -warmUps; round < rounds; round++) {
    const pair = {}
    for (const side of round % 2 === 0 ? sides : sides.toReversed())
      pair[side.name] = await side.round(load, forMs)
    if (round >= 0) found.push(pair)
  }

  const medians = (name) => ({
    perSecond: Math.round(median(found.map((pair) => pair[name].perSecond))),
    cpuUs: rounded(median(found.map((pair) => pair[name].cpuUs))),
  })
  const ratio = rounded(median(found.map(({ fenbu, rmq }) => fenbu.perSecond / rmq.perSecond)))
  return { fenbu: medians('fenbu'), rmq: medians('rmq'), ratio }
}

export function report({ versions, rows }) {
  const cell = ({ perSecond, cpuUs }) => `${perSecond} (${cpuUs} µs)`
  const lines = Object.entries(rows).map(([name, { fenbu, rmq, ratio }]) => [
    name,
    cell(fenbu),
    cell(rmq),
    ratio,
  ])
  return `${table(['messages per second', 'FenbuTransport', 'Transport.RMQ', 'fenbu ÷ Transport.RMQ'], lines)}

The same controller acknowledges each message by hand, with a prefetch of ${PREFETCH}. The client of NestJS ${versions['@nestjs/microservices']} sends small persistent messages from another process, and a round ends when all are handled. In brackets is the CPU time of the NestJS server for each message. amqplib ${versions.amqplib} runs with \`noDelay\`, and RabbitMQ ${RABBITMQ_VERSION} with a classic queue.`
}
