// Lets a release write to Redis and etcd, and returns their keys as JSON values. Part of write-fixtures.js.
import { Redis } from 'ioredis'
import { SESSION_OPTIONS } from './feature-state.js'
import { importFrom } from './released-build.js'

/** A session and its index by user, as the commands that store them again. */
export async function writeRedis(release, url) {
  const sessions = await (await importFrom(release, 'fenbu/session')).connect(url, SESSION_OPTIONS)
  const { id } = await sessions.create({ userId: 7, cart: ['键盘'] })
  await sessions.close()
  const redis = new Redis(url)
  const commands = []
  for (const key of (await redis.keys('*')).sort())
    commands.push(
      (await redis.type(key)) === 'zset'
        ? ['zadd', key, ...(await redis.zrange(key, 0, -1, 'WITHSCORES')).reverse()]
        : ['set', key, await redis.get(key)],
    )
  await redis.quit()
  return { sessionId: id, commands }
}

/** A CP data set, as keys and values in base64. */
export async function writeEtcd(release, url) {
  const dataSets = (await importFrom(release, 'fenbu/kv')).connectDataSets(url)
  await dataSets.open('released-balances').put('键盘', { left: 3 })
  await dataSets.close()
  const response = await fetch(`http://${new URL(url).host}/v3/kv/range`, {
    method: 'POST',
    body: JSON.stringify({ key: btoa('\0'), range_end: btoa('\0') }),
  })
  return (await response.json()).kvs.map(({ key, value }) => ({ key, value }))
}
