// Taking a lock that is free and giving it back: against Curator's recipe (create, then list, then delete) through the
// same client on the same server, and against redlock on the same Redis, in one interleaved run.
import { connect as connectCoordination } from 'fenbu/coordination'
import { connect } from 'fenbu/lock'
import { startFenbu } from './coordination/servers.js'
import { closedLoopRate } from './harness/closed-loop.js'
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { startRedis } from './harness/redis.js'
import { compareRates, median, ratiosIn, rounded } from './harness/statistics.js'

export const title = 'Locks'

const FULL = { rounds: 9, roundMs: 1_000 }
const QUICK = { rounds: 1, roundMs: 100 }
const IN_FLIGHT = 64
const TTL_MS = 10_000
const NOTHING = new Uint8Array(0)

/** Like Curator's InterProcessMutex: it creates its node, and then lists the nodes before it. */
async function curatorRecipe(client, name) {
  const folder = `/curator/${name}`
  const { path } = await client.create(`${folder}/lock-`, NOTHING, { mode: 'ephemeral-sequential' })
  const { children } = await client.children(folder)
  if (children.length !== 1) throw new Error(`${folder} is not free`)
  await client.delete(path)
}

async function contestants(fenbuUrl, redisUrl) {
  const coordination = connectCoordination(fenbuUrl)
  for (let at = 0; at < IN_FLIGHT; at++) await coordination.ensure(`/curator/bench-${at}`)
  const { Redis } = await import('ioredis')
  const { default: Redlock } = await import('redlock')
  const redis = new Redis(redisUrl)
  const redlock = new Redlock([redis])
  const onTree = connect(fenbuUrl, { ttlMs: TTL_MS })
  const onRedis = connect({ redis }, { ttlMs: TTL_MS })
  const cycleOf = (locks) => async (name) => await (await locks.lock(name)).close()
  return {
    cycles: {
      fenbu: cycleOf(onTree),
      curator: (name) => curatorRecipe(coordination, name),
      fenbuRedis: cycleOf(onRedis),
      redlock: async (name) => await (await redlock.lock(name, TTL_MS)).unlock(),
    },
    async close() {
      await Promise.all([onTree.close(), onRedis.close(), coordination.close()])
      redis.disconnect()
    },
  }
}

export async function run({ log, quick }) {
  const { rounds, roundMs } = quick ? QUICK : FULL
  const versions = await peers(['redlock', 'ioredis'], log)
  const [fenbu, redis] = [await startFenbu(1), await startRedis()]
  const rates = { one: {}, many: {} }
  let close
  try {
    const all = await contestants(`fenbu://127.0.0.1:${fenbu.ports[0]}`, `redis://127.0.0.1:${redis.port}`)
    close = all.close
    for (let round = 0; round <= rounds; round++) {
      log(round === 0 ? 'warming up' : `round ${round} of ${rounds}`)
      for (const [load, atATime] of [
        ['one', 1],
        ['many', IN_FLIGHT],
      ])
        for (const [name, cycle] of Object.entries(all.cycles)) {
          const measured = await closedLoopRate((worker) => cycle(`bench-${worker}`), atATime, roundMs)
          rates[load][name] ??= []
          if (round > 0) rates[load][name].push(measured)
        }
    }
  } finally {
    await close?.()
    await fenbu.stop()
    await redis.stop()
  }
  const compare = (load, ours, theirs) => compareRates(rates[load][ours], rates[load][theirs])
  const comparisons = {
    curator1: compare('one', 'fenbu', 'curator'),
    curator64: compare('many', 'fenbu', 'curator'),
    redlock1: compare('one', 'fenbuRedis', 'redlock'),
    redlock64: compare('many', 'fenbuRedis', 'redlock'),
  }
  return {
    bench: 'lock',
    versions,
    perSecond: Object.fromEntries(
      Object.entries(rates).map(([load, byName]) => [
        load,
        Object.fromEntries(Object.entries(byName).map(([name, all]) => [name, rounded(median(all))])),
      ]),
    ),
    ratios: ratiosIn(comparisons),
    comparisons,
  }
}

export function report({ perSecond, comparisons, versions }) {
  const row = (what, name) => [what, perSecond.one[name], perSecond.many[name]]
  const figures = table(
    ['locks acquired and released per second', 'one at a time', `${IN_FLIGHT} at a time`],
    [
      row('fenbu, on its own server', 'fenbu'),
      row("Curator's recipe through the same client, on the same server", 'curator'),
      row('fenbu on Redis', 'fenbuRedis'),
      row(`redlock ${versions.redlock} on the same Redis`, 'redlock'),
    ],
  )
  const compared = table(
    ['compared with', 'fenbu ÷ this, one at a time', `fenbu ÷ this, ${IN_FLIGHT} at a time`],
    [
      ["Curator's recipe", ratioCell(comparisons.curator1), ratioCell(comparisons.curator64)],
      ['redlock', ratioCell(comparisons.redlock1), ratioCell(comparisons.redlock64)],
    ],
  )
  const cause =
    'On Redis both sides need two round trips. One at a time, redlock is faster because it sets and deletes one key with four commands,\n' +
    'while fenbu keeps a queue in two sorted sets with eight, and sets timers for the wait, the lease and each request.\n' +
    'On znodes, the callers of one lock share each listing of its queue, which keeps long queues fast but costs a free lock some CPU time in the client.'
  return `${figures}\n\n${compared}\n\n${cause}`
}
