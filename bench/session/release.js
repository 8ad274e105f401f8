// The session client of this build against that of the latest release, in one process on one Redis, without HTTP.
import { CURRENT, importFrom } from '../../test/release/released-build.js'
import { startRedis } from '../harness/redis.js'
import { median, rounded } from '../harness/statistics.js'
import { sessionData } from './data.js'

const USERS = 64

const CALLS = {
  'store.get': ({ store }, id) => store.get(id),
  async 'store.get and store.set'({ store }, id) {
    const session = await store.get(id)
    session.views++
    await store.set(id, session)
  },
  async 'sessions.load and session.save'({ sessions }, id) {
    const session = await sessions.load(id)
    session.data.views++
    if (!(await session.save())) throw new Error('a save was discarded')
  },
}

/** For each kind of call, the median ratio of this build's rate to that of the package in `release`. */
export async function compareCalls(release, { rounds, roundMs }, log) {
  const redis = await startRedis()
  const sides = []
  try {
    for (const directory of [CURRENT, release]) sides.push(await open(directory, redis.port))

    const ratios = {}
    for (const [name, call] of Object.entries(CALLS)) {
      log(name)
      for (const side of sides) await rateOf(side, call, 2 * roundMs)
      const samples = []
      for (let round = 0; round < rounds; round++) {
        for (const side of round % 2 ? sides : sides.toReversed())
          side.rate = await rateOf(side, call, roundMs)
        samples.push(sides[0].rate / sides[1].rate)
      }
      ratios[name] = rounded(median(samples))
    }
    return ratios
  } finally {
    await Promise.all(sides.map(({ sessions }) => sessions.close()))
    await redis.stop()
  }
}

async function open(directory, port) {
  const { connect } = await importFrom(directory, 'fenbu/session')
  const sessions = await connect(`redis://127.0.0.1:${port}`, { namespace: 'shop' })
  const ids = []
  while (ids.length < USERS) ids.push((await sessions.create(sessionData(ids.length))).id)
  return { sessions, store: sessions.store(), ids }
}

async function rateOf(side, call, forMs) {
  const startedMs = performance.now()
  let calls = 0
  await Promise.all(
    side.ids.map(async (id) => {
      for (; performance.now() - startedMs < forMs; calls++) await call(side, id)
    }),
  )
  return calls / (performance.now() - startedMs)
}
