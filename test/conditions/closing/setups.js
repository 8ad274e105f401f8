import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, Socket } from 'node:net'
import { forEach, given, uniqueName } from '../cell.js'

export const ignore = () => {}
export const untilAborted = ({ signal }) => once(signal, 'abort')
/** Each cell has a process of its own. */
export const NAME = uniqueName()

export const LOCK_ENGINES = ['postgres', 'mysql', 'redis', 'etcd', 'fenbu']
export const REGISTRIES = [...LOCK_ENGINES, 'consul', 'nacos']

/** One row for each engine. `gate` has the conditions of the gate by engine. */
export function onEach(engines, title, { needs = [], gate = {}, ...row }) {
  return forEach(engines, (engine) => ({
    [`${title} on ${engine}`]: { ...row, engine, needs: [engine, ...needs], gate: gate[engine] },
  }))
}

const pools = []
const sockets = []

/** A pool of the application, which fenbu must leave open. */
export async function applicationPool(url) {
  const { hostname, port, protocol } = new URL(url)
  const isPostgres = protocol.startsWith('postgres')
  const stream = () => {
    sockets.push(isPostgres ? new Socket() : connect(port, hostname))
    return sockets.at(-1)
  }
  const { default: driver } = await import(isPostgres ? 'pg' : 'mysql2/promise')
  const pool = isPostgres
    ? new driver.Pool({ connectionString: url, stream })
    : driver.createPool({ uri: url, stream })
  if (isPostgres) pool.on('error', ignore).on('connect', (client) => client.on('error', ignore))
  pools.push(pool)
  return pool
}

/** Afterwards only fenbu can keep the process alive. */
export function destroyApplicationPools({ ownsPools = false }) {
  for (const pool of pools.splice(0)) {
    assert.equal(pool.ending ?? pool.pool._closed, ownsPools, 'whether fenbu has ended the pool')
    pool.end().catch(ignore)
  }
  for (const socket of sockets) socket.destroy(new Error('the application ends'))
}

/** Ids refuse a Redis without this key, which may have lost their records. */
export async function prepareIds() {
  if (given.redis === undefined) return
  const redis = new (await import('ioredis')).Redis(given.redis)
  await redis.hset('fenbu:id', 'format', 1)
  await redis.quit()
}

/** Fails if the lock is still held. */
export async function assertFree(url, name) {
  const locks = (await import('fenbu/lock')).connect(url)
  await locks.ready()
  await locks.lock(name, { timeoutMs: 0 }).finally(() => locks.close())
}
