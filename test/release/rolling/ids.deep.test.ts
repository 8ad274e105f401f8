import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'
import { LONG_WAIT, sourcesOn } from '../../id/engine-contract.ts'
import { startRealMariaDb } from '../../interop/real-mariadb.ts'
import { startRealRedis } from '../../interop/real-redis.ts'
import { command } from '../../interop/real-redis-topologies.ts'
import { sharedPostgres } from '../../interop/shared-engines.ts'
import { load, server } from './versions.ts'

const released = await load('released', 'fenbu/id')

async function startRedis() {
  const redis = await startRealRedis(['--appendonly', 'yes', '--appendfsync', 'always'])
  await command(redis.port, 'hset', 'fenbu:id', 'format', '1')
  return redis
}

async function startSqlite() {
  const folder = await mkdtemp(`${tmpdir()}/fenbu-id-`)
  return { url: `sqlite:${folder}/ids.db`, stop: () => rm(folder, { recursive: true }) }
}

async function startServer() {
  return { url: await server('current').ready, async stop() {} }
}

it.each([
  ['a server', startServer],
  ['PostgreSQL', sharedPostgres],
  ['MariaDB', startRealMariaDb],
  ['Redis', startRedis],
  ['SQLite', startSqlite],
])('released and current processes never share an id on %s', async (_, start) => {
  const { url, stop } = await start()
  onTestFinished(stop)
  const old = released.connect(url)
  onTestFinished(() => old.close())
  const all = [old, sourcesOn(url), sourcesOn(url)]

  const stricts = all.map((sources) => sources.strict('order'))
  for (let id = 1; id <= 9; id++) expect(await stricts[id % 3].take(LONG_WAIT)).toBe(BigInt(id))

  for (const generators of [stricts, all.map((sources) => sources.segment('order', { stepMin: 2 }))]) {
    const taken = new Set()
    for (let round = 0; round < 100; round++)
      await Promise.all(generators.map(async (ids) => taken.add(await ids.take(LONG_WAIT))))
    expect(taken.size).toBe(300)
  }

  const snowflakes = await Promise.all(all.map((sources) => sources.snowflakes('order')))
  const workers = await Promise.all(
    snowflakes.map(async (ids) => ids.inspect(await ids.take(LONG_WAIT)).worker),
  )
  expect(new Set(workers).size).toBe(3)
})
