import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'fenbu/lock'
import { Redis } from 'ioredis'
import { startRedis } from '../../harness/redis.js'
import { lockSide } from '../lock-side.js'

const TTL_MS = 10_000
/** Longest pause before another attempt, in ms. */
const RETRY_MS_MAX = 20
const RELEASE = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end`

export const unit = 'locks on Redis per second'
export const other = 'a lock by hand'
export const note =
  `The lock by hand repeats \`SET NX\` after a random pause of up to ${RETRY_MS_MAX} ms, so it has no queue and can starve a caller.\n` +
  'In fenbu, a handover takes one round trip within a client, and two between clients.'

export const workloads = [
  { name: 'redis-lock-contended', title: 'one key on Redis', open: sides(1) },
  { name: 'redis-lock-clients', title: 'one key on Redis and 8 clients', open: sides(8) },
]

/** Several clients of fenbu stand for several processes. */
function sides(clientCount) {
  return async (environment) => {
    const server = await startRedis()
    environment.defer(() => server.stop())
    const url = await environment.distant(`redis://127.0.0.1:${server.port}`)
    const clients = Array.from({ length: clientCount }, () => connect(url))
    const redis = new Redis(url)
    environment.defer(() => Promise.all([redis.quit(), ...clients.map((locks) => locks.close())]))

    const keyOf = () => 'stock'
    return {
      fenbu: lockSide(keyOf, (key, worker) => clients[worker % clientCount].lock(key)),
      other: lockSide(keyOf, (key) => lockByHand(redis, key)),
    }
  }
}

async function lockByHand(redis, key) {
  const owner = randomUUID()
  while (!(await redis.set(key, owner, 'PX', TTL_MS, 'NX'))) await sleep(Math.random() * RETRY_MS_MAX)
  return { close: () => redis.eval(RELEASE, 1, key, owner) }
}
