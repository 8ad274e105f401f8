import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { LocalWindows } from '../../src/governance/shared-limits/local-windows.ts'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/server/index.ts'

const LOGIN = { permits: 2, windowMs: 900_000 }
const LOCAL = { ...LOGIN, shared: false }

async function appOn(to) {
  const app = await connect(to, { limits: { timeoutMs: 60_000 }, registry: { cacheFolder: false } })
  onTestFinished(() => app.close())
  return app
}

const withoutStore = () => appOn({ registry: 'static:' })

describe('an application without a store', () => {
  it('refuses a limiter at its creation, and names both remedies', async () => {
    const app = await withoutStore()
    expect(() => app.limiter('login', LOGIN)).toThrow(
      expect.objectContaining({
        code: 'APP_NOT_CONNECTED',
        message: expect.stringMatching(/limits: URL.*shared: false/),
      }),
    )
  })

  it('counts in memory with shared: false, for all handles of a name together', async () => {
    const app = await withoutStore()
    const login = () => app.limiter('login', LOCAL)
    expect(await login().take('ann')).toEqual({ allowed: true, remaining: 1, resetMs: 900_000 })
    expect(await login().take('ann')).toMatchObject({ allowed: true, remaining: 0 })
    expect(await login().take('ann')).toMatchObject({ allowed: false, remaining: 0 })
    expect(await login().take('bob')).toMatchObject({ remaining: 1 })
    expect(await app.limiter('signup', LOCAL).take('ann')).toMatchObject({ remaining: 1 })

    await login().reset('ann')
    expect(await login().take('ann')).toMatchObject({ allowed: true, remaining: 1 })
  })

  it('refuses the key after 100,000 others, and keeps their counts', async () => {
    const limiter = (await withoutStore()).limiter('login', LOCAL)
    for (let n = 0; n < 100_000; n++) await limiter.take(`user ${n}`)
    await expect(limiter.take('ann')).rejects.toMatchObject({ code: 'GOVERNANCE_STORE_UNAVAILABLE' })
    expect(await limiter.take('user 0')).toMatchObject({ remaining: 0 })
  })

  it('refuses invalid names, options and keys', async () => {
    const app = await withoutStore()
    const invalid = expect.objectContaining({ code: 'OPTION_INVALID' })
    for (const name of ['', 'a@b', '{a}', 'a'.repeat(201), undefined])
      expect(() => app.limiter(name, LOCAL)).toThrow(invalid)
    for (const value of [undefined, 0, 1.5, '5', Number.NaN, 2 ** 40])
      for (const option of ['permits', 'windowMs'])
        expect(() => app.limiter('login', { ...LOCAL, [option]: value })).toThrow(invalid)
    expect(() => app.limiter('login')).toThrow(invalid)
    expect(() => app.limiter('login', { ...LOGIN, shared: 'false' })).toThrow(invalid)
    expect(() => app.limiter('login', { ...LOCAL, points: 5 })).toThrow('there is no option "points"')

    const limiter = app.limiter('login', LOCAL)
    for (const call of [limiter.take, limiter.reset]) {
      for (const key of [undefined, null, 7, ['ann']]) await expect(call(key)).rejects.toEqual(invalid)
      await expect(call('ann', { timeoutMs: 0 })).rejects.toEqual(invalid)
      await expect(call('ann', { signal: AbortSignal.abort('gone') })).rejects.toBe('gone')
    }
  })
})

it('a window in memory ends windowMs after its first take, and then makes room for another key', () => {
  const windows = new LocalWindows(1_000, 2)
  expect(windows.count(100, 'ann')).toEqual({ count: 1, resetMs: 1_000 })
  windows.count(600, 'bob')
  expect(windows.count(1_099.5, 'ann')).toEqual({ count: 2, resetMs: 1 })
  expect(windows.count(1_099.5, 'eve')).toBeUndefined()

  expect(windows.count(1_100, 'eve')).toEqual({ count: 1, resetMs: 1_000 })
  expect(windows.count(1_100, 'bob')).toEqual({ count: 2, resetMs: 500 })
  expect(windows.count(1_600, 'bob')).toEqual({ count: 1, resetMs: 1_000 })
})

it('concurrent takes on a fenbu server replace a window that has ended exactly once', async () => {
  const server = await startServer({ temporary: true, port: 0, only: ['coordination'] })
  onTestFinished(() => server.close())
  const limiters = []
  for (const host of ['127.0.0.1', 'localhost']) {
    const app = await appOn({ registry: 'static:', limits: server.url.replace('127.0.0.1', host) })
    limiters.push(app.limiter('login', { ...LOGIN, permits: 10 }))
  }

  // The server runs in this thread, so this is its clock.
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now())
  onTestFinished(() => clock.mockRestore())
  for (let window = 0; window < 3; window++) {
    const results = await Promise.all(Array.from({ length: 60 }, (_, n) => limiters[n % 2].take('ann')))
    expect(results.filter(({ allowed }) => allowed)).toHaveLength(10)

    clock.mockReturnValue(Date.now() + LOGIN.windowMs - 1)
    expect(await limiters[0].take('ann')).toEqual({ allowed: false, remaining: 0, resetMs: 1 })
    clock.mockReturnValue(Date.now() + 1)
  }
})

it('a shared limiter rejects after its application has closed', async () => {
  const app = await connect('embedded:')
  const limiter = app.limiter('login', LOGIN)
  await app.close()
  await expect(limiter.take('ann')).rejects.toMatchObject({ code: 'GOVERNANCE_CLOSED' })
})
