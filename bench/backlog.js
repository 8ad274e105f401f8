// Ten million messages wait in a durable queue: the broker's memory, and the effect on the consumers of another queue.
import { table } from './harness/page.js'
import { median, rounded } from './harness/statistics.js'
import { peakResidentBytes, residentBytes, startFenbu } from './mq/brokers.js'
import { message, RawClient } from './mq/raw-client.js'
import { runFlow } from './mq.js'

export const title = 'Backlog'

const FULL = { count: 10_000_000, rounds: 7, roundMs: 1_500 }
const QUICK = { count: 20_000, rounds: 1, roundMs: 100 }
const QUEUE = 'backlog'
const BODY_BYTES = 100
const PER_WRITE = 50
/** Messages that are not confirmed yet, or not acknowledged. */
const WINDOW = 20_000
/** Number of memory samples while the queue fills. */
const STEPS = 5
const FLOW = { bytes: BODY_BYTES, acknowledges: 50, isDurable: true }

export async function run({ log, quick }) {
  const { count, ...size } = quick ? QUICK : FULL
  const brokers = { full: await startFenbu(), empty: await startFenbu() }
  try {
    const filled = await fill(brokers.full, count, log)
    const beside = await compareFlows(brokers, size, log)
    const drainS = await drain(brokers.full, count, log)
    const [peakMb, emptyPeakMb] = [brokers.full, brokers.empty].map((one) =>
      megabytes(peakResidentBytes(one)),
    )
    return { bench: 'backlog', count, ...filled, beside, drainS, peakMb, emptyPeakMb }
  } finally {
    for (const broker of Object.values(brokers)) await broker.stop()
  }
}

async function fill(broker, count, log) {
  const client = await RawClient.open(broker.port)
  await client.declare(QUEUE, true)
  await client.confirm()
  const some = Buffer.concat(Array(PER_WRITE).fill(message(QUEUE, Buffer.alloc(BODY_BYTES, 0x61), true)))
  const residentMb = [megabytes(residentBytes(broker))]
  const startMs = performance.now()
  let published = 0
  for (let goal = count / STEPS; goal <= count; goal += count / STEPS) {
    await until(client, () => {
      for (; published < Math.min(goal, client.confirmed + WINDOW); published += PER_WRITE) client.write(some)
      return client.confirmed >= goal
    })
    residentMb.push(megabytes(residentBytes(broker)))
    log(`${goal} messages wait: ${residentMb.at(-1)} MB`)
  }
  client.end()
  return { fillS: secondsSince(startMs), residentMb }
}

/** The same flow through the broker with the backlog and through one without, in rounds that alternate. */
async function compareFlows(brokers, { rounds, roundMs }, log) {
  const found = { full: [], empty: [] }
  for (const broker of Object.values(brokers)) await runFlow(broker, FLOW, roundMs)
  for (let round = 0; round < rounds; round++)
    for (const name of round % 2 === 0 ? ['full', 'empty'] : ['empty', 'full']) {
      found[name].push(await runFlow(brokers[name], FLOW, roundMs))
      log(`round ${round + 1}, ${name}: ${Math.round(found[name][round].rate)} per second`)
    }
  const summary = (flows) => ({
    perSecond: Math.round(median(flows.map(({ rate }) => rate))),
    cpuUs: rounded(median(flows.map(({ us }) => us))),
  })
  const ratio = rounded(median(found.full.map(({ rate }, round) => rate / found.empty[round].rate)))
  return { full: summary(found.full), empty: summary(found.empty), ratio }
}

async function drain(broker, count, log) {
  const client = await RawClient.open(broker.port)
  const startMs = performance.now()
  await client.consume(QUEUE, WINDOW, 50)
  for (let goal = count / STEPS; goal <= count; goal += count / STEPS) {
    await until(client, () => client.delivered >= goal)
    log(`${goal} messages came: ${megabytes(residentBytes(broker))} MB`)
  }
  const drainS = secondsSince(startMs)
  const left = (await client.delete(QUEUE)).readUInt32BE(4)
  client.end()
  if (client.delivered + left !== count)
    throw new Error(`of ${count} messages ${client.delivered} came, and ${left} were left`)
  return drainS
}

function until(client, isDone) {
  return new Promise((resolve) => {
    client.onProgress = () => isDone() && resolve()
    client.onProgress()
  })
}

const megabytes = (bytes) => Math.round(bytes / 1e6)
const secondsSince = (ms) => rounded((performance.now() - ms) / 1000)

export function report({ count, fillS, residentMb, beside, drainS, peakMb, emptyPeakMb }) {
  const flow = ({ perSecond, cpuUs }) => `${perSecond} (${cpuUs} µs)`
  const rows = [
    ['seconds to fill (with confirms) and to drain (with acks)', `${fillS}, ${drainS}`, ''],
    [`resident memory at the start and after each ${count / STEPS}, MB`, residentMb.join(', '), ''],
    ['peak resident memory, MB', peakMb, emptyPeakMb],
    [
      'messages through another durable queue while they wait, per second',
      flow(beside.full),
      flow(beside.empty),
    ],
    ['with ÷ without', beside.ratio, ''],
  ]
  return `${table([`${count} persistent messages of ${BODY_BYTES} B in one queue`, 'with the backlog', 'without a backlog'], rows)}

The broker's CPU time for each message is in brackets.`
}
