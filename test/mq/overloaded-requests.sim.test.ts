import { describe, expect, it } from 'vitest'
import { virtualScene } from './virtual-scene.ts'

const TIMEOUT_MS = 3_000
const SKIPPED = 'MQ_REQUEST_SKIPPED not-executed'

/** Each request names the time for which its handler works. */
async function start(queueOptions = {}, consumeOptions = { concurrency: 2 }, clockAheadMs = 0) {
  const { broker, client, run, pause } = await virtualScene('overloaded requests')
  const handled = new Set()
  const dead = []
  const consumer = client({}, clockAheadMs)
  const handle = async ({ id, workMs }) => {
    handled.add(id)
    await broker.pause(workMs)
  }
  await run(
    consumer
      .queue('q', queueOptions)
      .consume(handle, { ...consumeOptions, onDead: (error) => dead.push(error) }),
  )

  const queue = client().queue('q', queueOptions)
  let requests = 0
  async function request(workMs, options = {}) {
    const id = requests++
    const key = queueOptions.ordered && { key: 'k' }
    const result = await queue.request({ id, workMs }, { timeoutMs: TIMEOUT_MS, ...key, ...options }).then(
      () => 'ok',
      ({ code, outcome }) => `${code} ${outcome}`,
    )
    return { result, id }
  }
  const offer = (length, intervalMs, send) =>
    run(Promise.all(Array.from({ length }, (_, i) => broker.pause(i * intervalMs).then(() => send(i)))))
  return { consumer, handled, dead, pause, request, offer }
}

const count = (results, wanted = 'ok') => results.filter(({ result }) => result === wanted).length

describe('a consumer of requests', () => {
  it.each([
    ['short work', {}, 2, (i) => 150 + ((i * 37) % 100), 50],
    ['work that takes most of the timeout', {}, 10, () => 2_000, 100],
    ['an ordered queue', { ordered: true, partitions: 1 }, 1, () => 200, 100],
  ])(
    'answers most of its capacity at twice that load, with %s',
    async (_, options, concurrency, workMs, intervalMs) => {
      const { consumer, handled, dead, request, offer } = await start(options, { concurrency })
      const results = await offer(360, intervalMs, (i) => request(workMs(i)))

      // The capacity is 100 of these requests.
      expect(count(results.slice(140, 340))).toBeGreaterThan(80)
      const skipped = results.filter(({ result }) => result === SKIPPED)
      expect(skipped.length).toBeGreaterThan(30)
      expect(skipped.filter(({ id }) => handled.has(id))).toEqual([])
      expect(dead.length).toBeLessThan(10)
      expect(consumer.status.consumers[0].handled).toBeLessThanOrEqual(handled.size)
    },
  )

  it('answers a burst that ends shortly before its timeout, also after an overload and a slow request', async () => {
    const { pause, request, offer } = await start()
    expect(count(await offer(200, 50, () => request(200)), SKIPPED)).toBeGreaterThan(0)
    await offer(1, 0, () => request(2_500))
    expect(count(await offer(24, 0, () => request(200)))).toBe(24)
    await pause(2 * TIMEOUT_MS)
    expect(count(await offer(2, 0, () => request(2_000)))).toBe(2)
  })

  it('runs a request that has not waited, however slow the earlier ones were', async () => {
    const { request, offer } = await start()
    const results = await offer(4, 3_000, () => request(2_920))
    expect(count(results)).toBe(4)
  })

  it.each([
    ['one request has hung', 1, 3_100],
    ['a backlog has made replies late', 4, 2_400],
  ])('answers bursts of quick requests between slow ones after %s', async (_, length, workMs) => {
    const { request, offer } = await start()
    expect(count(await offer(length, 0, () => request(workMs)))).toBeLessThan(length)
    const answered = []
    for (let round = 0; round < 6; round++) {
      await offer(2, 0, () => request(2_400))
      answered.push(count(await offer(16, 0, () => request(150))))
    }
    expect(answered.slice(length === 1 ? 0 : 3).filter((ok) => ok < 16)).toEqual([])
  })

  it('skips nothing on an idle queue when its clock is ahead', async () => {
    const { request, offer } = await start({}, {}, 1_500)
    expect(count(await offer(10, 2_500, () => request(1_800)))).toBe(10)
  })

  it('skips no request that has its own expiresMs', async () => {
    const { request, offer } = await start()
    const results = await offer(200, 50, () => request(200, { expiresMs: TIMEOUT_MS / 2 }))
    expect(count(results, SKIPPED)).toBe(0)
    expect(count(results)).toBeGreaterThan(90)
  })
})
