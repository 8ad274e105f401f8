import { expect, onTestFinished, test, vi } from 'vitest'
import { peerTimers } from '../../src/platform/host/index.ts'
import { resolveSessionsOptions } from '../../src/session/options.ts'
import { Sessions } from '../../src/session/sessions.ts'
import { inMemory } from './memory-backend.ts'

const IDLE_MS = 600_000

/** Two sessions that are due for a touch, in a store whose writes wait until `unblock`. */
async function start() {
  vi.useFakeTimers()
  // The real timers check a clock that is not faked.
  const after = vi.spyOn(peerTimers, 'after').mockImplementation((delayMs, action) => {
    const timer = setTimeout(action, delayMs)
    return { cancel: () => clearTimeout(timer) }
  })
  onTestFinished(() => {
    after.mockRestore()
    vi.useRealTimers()
  })
  const backend = inMemory()
  const sessions = new Sessions(
    backend,
    undefined,
    resolveSessionsOptions({ namespace: 'shop', idleTimeoutMs: IDLE_MS }),
  )
  const loaded = [await sessions.create({ n: 1 }), await sessions.create({ n: 2 })]
  await vi.advanceTimersByTimeAsync(IDLE_MS / 2)
  const { write } = backend
  let unblock: () => void
  const unblocked = new Promise((resolve) => {
    unblock = resolve
  })
  backend.write = vi.fn((...args) => unblocked.then(() => write(...args)))
  return { sessions, loaded, backend, unblock }
}

async function resultAfter(ms, call) {
  let result = 'pending'
  void call.then((value) => {
    result = value
  })
  await vi.advanceTimersByTimeAsync(ms)
  return result
}

test.each([
  ['load', async (sessions, session) => (await sessions.load(session.id)) !== undefined],
  ['save without a change', (_, session) => session.save()],
])(
  'while writes wait, only the first %s waits for its touch, and the touches still count',
  async (_, request) => {
    const { sessions, loaded, backend, unblock } = await start()
    expect(await resultAfter(1_000, request(sessions, loaded[0]))).toBe(true)
    for (const session of [...loaded, ...loaded])
      expect(await resultAfter(0, request(sessions, session))).toBe(true)
    expect(backend.write).toHaveBeenCalledTimes(2)
    unblock()
    await vi.advanceTimersByTimeAsync(IDLE_MS * 0.75)
    for (const session of loaded) expect(await sessions.load(session.id)).toBeDefined()
    // Requests wait for their touches again.
    await vi.advanceTimersByTimeAsync(IDLE_MS / 2)
    backend.write.mockReturnValue(new Promise(() => {}))
    expect(await resultAfter(0, sessions.load(loaded[0].id))).toBe('pending')
  },
)

test('a change waits for its write, and an overdue touch does not undo it', async () => {
  const { sessions, loaded, unblock } = await start()
  const session = await resultAfter(1_000, sessions.load(loaded[0].id))
  session.data.n = 3
  const saved = session.save()
  expect(await resultAfter(2_000, saved)).toBe('pending')
  unblock()
  expect(await resultAfter(1_000, saved)).toBe(true)
  expect((await sessions.load(session.id)).data).toEqual({ n: 3 })
})
