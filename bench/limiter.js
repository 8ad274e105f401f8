// One take of a fixed window, against rate-limiter-flexible on the same Redis, in one interleaved run.
import { connect } from 'fenbu'
import { closedLoopRate } from './harness/closed-loop.js'
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { startRedis } from './harness/redis.js'
import { compareRates, median, ratiosIn, rounded } from './harness/statistics.js'

export const title = 'Limiters'

const PEER = 'rate-limiter-flexible'
const FULL = { rounds: 9, roundMs: 1_000 }
const QUICK = { rounds: 1, roundMs: 100 }
const IN_FLIGHT = 64
const LOADS = { one: 1, many: IN_FLIGHT }
const KEYS = 1_000
/** No take is refused, because the peer reports a refusal with a rejected promise, which costs more. */
const PERMITS = 1_000_000_000
const WINDOW_MS = 900_000

/** Each side takes a permit of a key, and resolves with the number of those that remain. */
async function contestants(url) {
  const { Redis } = await import('ioredis')
  const { RateLimiterRedis } = await import('rate-limiter-flexible')
  const redis = new Redis(url, { enableOfflineQueue: false, lazyConnect: true })
  await redis.connect()
  const theirs = new RateLimiterRedis({ storeClient: redis, points: PERMITS, duration: WINDOW_MS / 1_000 })
  const app = await connect({ registry: 'static:', limits: url })
  const ours = app.limiter('bench', { permits: PERMITS, windowMs: WINDOW_MS })
  return {
    takes: {
      fenbu: async (key) => (await ours.take(key)).remaining,
      peer: async (key) => (await theirs.consume(key)).remainingPoints,
    },
    async close() {
      await app.close()
      redis.disconnect()
    },
  }
}

async function checkCounts(takes) {
  for (const [name, take] of Object.entries(takes)) {
    const remaining = await Promise.all(Array.from({ length: IN_FLIGHT }, () => take('checked')))
    if (Math.min(...remaining) !== PERMITS - IN_FLIGHT) throw new Error(`${name} has miscounted`)
  }
}

export async function run({ log, quick }) {
  const { rounds, roundMs } = quick ? QUICK : FULL
  const versions = await peers([PEER, 'ioredis'], log)
  const redis = await startRedis()
  const rates = { one: { fenbu: [], peer: [] }, many: { fenbu: [], peer: [] } }
  let all
  try {
    all = await contestants(`redis://127.0.0.1:${redis.port}`)
    await checkCounts(all.takes)
    for (let round = 0; round <= rounds; round++) {
      log(round === 0 ? 'warming up' : `round ${round} of ${rounds}`)
      for (const [load, atATime] of Object.entries(LOADS))
        for (const [name, take] of Object.entries(all.takes)) {
          let serial = 0
          const measured = await closedLoopRate(() => take(`user-${serial++ % KEYS}`), atATime, roundMs)
          if (round > 0) rates[load][name].push(measured)
        }
    }
  } finally {
    await all?.close()
    await redis.stop()
  }

  const mediansOf = ({ fenbu, peer }) => ({ fenbu: rounded(median(fenbu)), peer: rounded(median(peer)) })
  const comparisons = {
    one: compareRates(rates.one.fenbu, rates.one.peer),
    many: compareRates(rates.many.fenbu, rates.many.peer),
  }
  return {
    bench: 'limiter',
    versions,
    perSecond: { one: mediansOf(rates.one), many: mediansOf(rates.many) },
    ratios: ratiosIn(comparisons),
    comparisons,
  }
}

export function report({ perSecond, comparisons, versions }) {
  const row = (what, load) => [
    what,
    perSecond[load].fenbu,
    perSecond[load].peer,
    ratioCell(comparisons[load]),
  ]
  const figures = table(
    ['takes per second', 'fenbu', `${PEER} ${versions[PEER]}`, `fenbu ÷ ${PEER}`],
    [row('one at a time', 'one'), row(`${IN_FLIGHT} at a time`, 'many')],
  )
  return `${figures}\n\nBoth sides run one script on the same Redis for each take, over ${KEYS} keys. fenbu also hashes the key, and gives each request a deadline.`
}
