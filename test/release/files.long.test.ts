import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { fixedSnowflakes } from '../../src/id/index.ts'
import { connect } from '../../src/index.ts'
import { coordinatorRecords } from '../../src/protocols/atomic-commit/record-codec.ts'
import { openRegistry } from '../../src/registry/index.ts'
import * as rpc from '../../src/rpc/index.ts'
import { startServer } from '../../src/server/index.ts'
import { closing } from '../sql/clients/databases.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { releasesWith, unpack } from './fixture-directory.ts'
import { releasesSince } from './released-build.js'
import { expectLastPermit, expectRules } from './restored-engine.ts'
import { COMMIT_RECORDS, keyedReplies } from './stored-state.js'

function setClock(nowMs) {
  const clock = vi.spyOn(Date, 'now').mockReturnValue(nowMs)
  onTestFinished(() => clock.mockRestore())
}

it.each(releasesWith('key-log'))(
  'the RPC key log of %s replays its results through the interceptors',
  async (release) => {
    const { directory, expected } = await unpack(release, 'key-log', onTestFinished)
    setClock(expected.nowMs)
    expect(await keyedReplies({ ...rpc, openRegistry }, join(directory, 'keys'), 'current')).toEqual([
      'released',
      { data: 'released' },
      'SHOP_SOLD_OUT: released',
      { error: 'SHOP_SOLD_OUT' },
    ])
  },
)

it.each(releasesSince('f7a939bc'))(
  'the RPC key log of %s refuses a repeat with other metadata',
  async (release) => {
    const { directory, expected } = await unpack(release, 'key-log', onTestFinished)
    setClock(expected.nowMs)
    const replies = await keyedReplies({ ...rpc, openRegistry }, join(directory, 'keys'), 'current', 'west')
    const refusals = [expect.stringContaining('RPC_KEY_REUSED'), { error: 'RPC_KEY_REUSED' }]
    expect(replies).toEqual([...refusals, ...refusals])
  },
)

it.each(releasesWith('first-writes'))(
  "a server's log of %s keeps the first version of its CP data sets, and the window of a limiter",
  async (release) => {
    const { directory, expected } = await unpack(release, 'first-writes', onTestFinished)
    setClock(expected.nowMs)
    const { url } = await closing(startServer({ port: 0, data: join(directory, 'data') }))
    const app = await closing(connect(url, { registry: { cacheFolder: false } }))

    const balances = app.kv('balances', { consistency: 'cp' })
    expect(expected.version).toBeGreaterThan(2 ** 32)
    expect(await balances.get('键盘')).toMatchObject({ value: { left: 3 }, version: expected.version })
    expect((await balances.put('鼠标', 1)).version).toBe(expected.version + 1)
    await expectLastPermit(app)
  },
)

it.each(releasesWith('fixed-worker'))(
  'a fixed worker begins after the time that %s has reserved',
  async (release) => {
    const { directory, expected } = await unpack(release, 'fixed-worker', onTestFinished)
    const file = join(directory, 'worker')
    const reservedMs = Number(readFileSync(file, 'utf8'))
    setClock(reservedMs - 200)
    await using ids = await fixedSnowflakes('order', { number: 5, file })
    const id = await ids.take()
    expect(id).toBeGreaterThan(BigInt(expected.id))
    expect(ids.inspect(id).timeMs).toBeGreaterThanOrEqual(reservedMs)
  },
)

it.each(releasesWith('commit-records'))('the atomic commit records of %s are decoded', async (release) => {
  const { directory } = await unpack(release, 'commit-records', onTestFinished)
  expect(coordinatorRecords.decode(readFileSync(join(directory, 'records')))).toEqual(COMMIT_RECORDS)
})

it.each(releasesWith('server-records'))(
  "a server's directory keeps the rules of %s, the holder of its lock and the headers of its messages",
  async (release) => {
    const { directory, expected } = await unpack(release, 'server-records', onTestFinished)
    const { url } = await closing(startServer({ port: 0, data: join(directory, 'data') }))
    expect((await fenbu('locks', 'held', '--url', url)).stdout).toContain(expected.process)
    await expectRules(url)

    const app = await closing(connect(url, { registry: { cacheFolder: false } }))
    const first = (consume) =>
      new Promise((resolve, reject) => {
        const handler = (message, { attempt, exchange, routingKey, key, headers }) =>
          resolve({ message, attempt, exchange, routingKey, key, headers })
        consume(handler).catch(reject)
      })
    const sold = app.topic('sold', { exchange: 'shop' })
    expect(
      await first((handler) => sold.subscribe('books', handler, { retryDelaysMs: [3_000] })),
    ).toMatchObject({
      message: 'retried',
      attempt: 2,
      exchange: 'shop',
      routingKey: 'sold',
      headers: { tenant: '租户' },
    })
    expect(await first((handler) => app.queue('steps', { ordered: true }).consume(handler))).toMatchObject({
      message: undefined,
      key: '订单-1',
    })
    expect(await first((handler) => app.queue('refunds.dead').consume(handler))).toMatchObject({
      message: 'dead',
      headers: { 'fenbu-queue': 'refunds', 'fenbu-error': expect.stringContaining('缺货') },
    })
  },
)
