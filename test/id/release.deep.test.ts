import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'
import { startRealMariaDb } from '../interop/real-mariadb.ts'
import { startRealRedis } from '../interop/real-redis.ts'
import { command } from '../interop/real-redis-topologies.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { buildRelease, importFrom, LATEST_RELEASE } from '../release/released-build.js'
import { LONG_WAIT, sourcesOn } from './engine-contract.ts'

const released = await importFrom(await buildRelease(LATEST_RELEASE), 'fenbu/id')

async function startRedis() {
  const redis = await startRealRedis(['--appendonly', 'yes', '--appendfsync', 'always'])
  await command(redis.port, 'hset', 'fenbu:id', 'format', '1')
  return redis
}

async function startSqlite() {
  const folder = await mkdtemp(`${tmpdir()}/fenbu-id-`)
  return { url: `sqlite:${folder}/ids.db`, stop: () => rm(folder, { recursive: true }) }
}

it.each([
  ['PostgreSQL', sharedPostgres],
  ['MariaDB', startRealMariaDb],
  ['Redis', startRedis],
  ['SQLite', startSqlite],
])(`${LATEST_RELEASE} and current processes never share an id on %s`, async (_, start) => {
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
})
