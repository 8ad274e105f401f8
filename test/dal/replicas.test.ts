import { expect, test } from 'vitest'
import { Replicas } from '../../src/dal/runtime/replicas.ts'
import { LazyPool } from '../../src/dal/runtime/source.ts'
import { FakeWorld, settled } from '../governance/fake-world.ts'

/** A database whose next statement can be made to hang. */
function database(url) {
  const state = { url, hangsNext: false, destroyed: 0 }
  const answer = (result) => {
    if (!state.hangsNext) return Promise.resolve(result)
    state.hangsNext = false
    return new Promise(() => {})
  }
  const acquire = async () => ({
    answer,
    release() {
      if (this.isLost) state.destroyed++
    },
  })
  const health = {
    suspect() {},
    unlessSilent: (checkout) => checkout,
    close: (pools) => Promise.all(pools.map((each) => each.close())),
  }
  const engine = { openPool: async () => ({ acquire, close: async () => {} }) }
  const pool = new LazyPool(engine, url, health, 1, () => {})
  return Object.assign(state, { pool, control: pool, health })
}

async function start() {
  const time = new FakeWorld()
  const [primary, first, second] = ['primary', 'first', 'second'].map(database)
  const replicas = new Replicas(
    {
      name: 'shop',
      writes: 0,
      health: primary.health,
      pool: primary.pool,
      control: primary.control,
      check: (read, signal) => primary.control.use(read, signal),
    },
    {
      positionOf: (session) => session.answer('position'),
      replayOf: (session) => session.answer({ history: 'history', hasReached: () => true }),
      historyOf: () => 'history',
    },
    [first, second],
    { maxLagMs: 1_000, connectTimeoutMs: 1_000 },
    { clock: time.clock, timers: time.timers, random: { uint32: () => 0 } },
  )
  const pass = async (ms) => {
    for (let passed = 0; passed < ms; passed += 50) await time.passed(50)
  }
  const passUntil = async (isDone) => {
    while (!isDone()) await time.passedToNext()
  }
  replicas.start()
  await settled()
  await pass(100)
  return { time, primary, first, replicas, pass, passUntil }
}

const AVAILABLE = { isAvailable: true, problem: undefined }
const late = (prefix) => ({ isAvailable: false, problem: expect.stringMatching(`^${prefix}.*6000 ms`) })

test('an unresponsive connection to a replica is reported and replaced, and the other replica stays available', async () => {
  const { first, replicas, pass, passUntil } = await start()
  first.hangsNext = true
  await passUntil(() => first.destroyed === 1)
  expect(replicas.status).toMatchObject([late('Error'), AVAILABLE])
  await pass(500)
  expect(replicas.status).toMatchObject([AVAILABLE, AVAILABLE])
})

test('an unresponsive connection to the primary is reported for each replica, and replaced', async () => {
  const { primary, replicas, pass, passUntil } = await start()
  primary.hangsNext = true
  await passUntil(() => primary.destroyed === 1)
  expect(replicas.status).toMatchObject([late('its lag is unknown'), late('its lag is unknown')])
  await pass(500)
  expect(replicas.status).toMatchObject([AVAILABLE, AVAILABLE])
})

test('close ends a check that hangs, and start resumes the checks', async () => {
  const { time, first, replicas, pass } = await start()
  first.hangsNext = true
  await pass(2_000)
  await replicas.close()
  await settled()
  expect([first.destroyed, time.pending]).toEqual([1, 0])
  replicas.start()
  await pass(500)
  expect(replicas.status).toMatchObject([AVAILABLE, AVAILABLE])
})
