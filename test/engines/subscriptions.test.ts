import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { keepWatching } from '../../src/engines/etcd/watch.ts'
import { Subscriptions } from '../../src/engines/subscriptions.ts'

describe('a subscription', () => {
  beforeEach(() => void vi.useFakeTimers())
  afterEach(() => void vi.useRealTimers())

  async function subscribed() {
    const [subscribe, listener] = [vi.fn(async () => {}), vi.fn()]
    const subscriptions = new Subscriptions({ subscribe, unsubscribe: async () => {} })
    const end = await subscriptions.add('a', listener)
    subscribe.mockClear()
    return { subscriptions, subscribe, listener, end }
  }

  it('is re-created after a lost connection, and its listener is called once that has succeeded', async () => {
    const { subscriptions, subscribe, listener } = await subscribed()
    subscribe.mockRejectedValueOnce(new Error('down'))
    subscriptions.lost()
    await vi.advanceTimersToNextTimerAsync()
    expect(listener).not.toHaveBeenCalled()
    await vi.advanceTimersToNextTimerAsync()
    expect(subscribe.mock.calls).toEqual([['a'], ['a']])
    expect(listener).toHaveBeenCalledOnce()
    subscriptions.notify('a')
    expect(listener).toHaveBeenCalledTimes(2)
  })

  it('probes its connection without calling its listener, until it has ended', async () => {
    const { subscribe, listener, end } = await subscribed()
    await vi.advanceTimersByTimeAsync(10_000)
    expect(subscribe).toHaveBeenCalledTimes(2)
    expect(listener).not.toHaveBeenCalled()
    end()
    await vi.runAllTimersAsync()
    expect(subscribe).toHaveBeenCalledTimes(2)
  })
})

describe('a watch on etcd', () => {
  const change = { result: { events: [{ kv: { mod_revision: '7' } }] } }

  it.each([
    ['ends', [change], '8', 1],
    ['is cancelled', [{ result: { canceled: true } }, change], '5', 0],
    ['was compacted', [{ result: { canceled: true, compact_revision: '9' } }], '9', 1],
    ['reports an error', [{ error: { message: 'no leader' } }, change], '5', 0],
  ])(
    'is re-created if it %s, at the first revision that was not delivered',
    async (_, replies, next, calls) => {
      const [end, listener, revisions] = [new AbortController(), vi.fn(), []]
      async function* open({ create_request }) {
        if (revisions.push(create_request.start_revision) === 1) yield* replies
        else end.abort()
      }
      await keepWatching(open, { key: 'a' }, 5n, listener, end.signal)
      expect(revisions).toEqual(['5', next])
      expect(listener).toHaveBeenCalledTimes(calls)
    },
  )
})
