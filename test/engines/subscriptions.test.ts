import { describe, expect, it, vi } from 'vitest'
import { abortable, sleep } from '../../src/base/index.ts'
import { keepWatching } from '../../src/engines/etcd/watch.ts'
import { Subscriptions } from '../../src/engines/subscriptions.ts'
import { virtualTaskWorld } from '../task-world.ts'

describe('a subscription', () => {
  async function subscribed() {
    const [subscribe, listener] = [vi.fn(async () => {}), vi.fn()]
    const { world, until } = virtualTaskWorld()
    const subscriptions = new Subscriptions({ subscribe, unsubscribe: async () => {} }, world)
    const end = await subscriptions.add('a', listener)
    subscribe.mockClear()
    return { subscriptions, subscribe, listener, end, until }
  }

  it('is re-created after a lost connection, and its listener is called once that has succeeded', async () => {
    const { subscriptions, subscribe, listener, until } = await subscribed()
    subscribe.mockRejectedValueOnce(new Error('down'))
    subscriptions.lost()
    await until(250)
    expect(listener).not.toHaveBeenCalled()
    await until(500)
    expect(subscribe.mock.calls).toEqual([['a'], ['a']])
    expect(listener).toHaveBeenCalledOnce()
    subscriptions.notify('a')
    expect(listener).toHaveBeenCalledTimes(2)
  })

  it('is re-created once more if the connection is lost again meanwhile', async () => {
    const { subscriptions, subscribe, listener, until } = await subscribed()
    subscribe.mockImplementationOnce(async () => subscriptions.lost())
    subscriptions.lost()
    await until(250)
    expect(listener).not.toHaveBeenCalled()
    await until(500)
    expect(listener).toHaveBeenCalledOnce()
  })

  it('is re-created at once also among more channels than one run takes', async () => {
    const { subscriptions, listener, until } = await subscribed()
    for (let at = 1; at < 250; at++) await subscriptions.add(`${at}`, listener)
    subscriptions.lost()
    await until(250)
    expect(listener).toHaveBeenCalledTimes(250)
  })

  it('probes its connection without calling its listener, until it has ended', async () => {
    const { subscribe, listener, end, until } = await subscribed()
    await until(10_000)
    expect(subscribe).toHaveBeenCalledTimes(2)
    expect(listener).not.toHaveBeenCalled()
    end()
    await until(60_000)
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
      const { world, reporter, until } = virtualTaskWorld()
      const [listener, revisions] = [vi.fn(), []]
      async function* open({ create_request }) {
        if (revisions.push(create_request.start_revision) === 1) yield* replies
      }
      keepWatching(open, { key: 'a' }, 5n, listener, reporter, world)
      await until(250)
      expect(revisions).toEqual(['5', next])
      expect(listener).toHaveBeenCalledTimes(calls)
    },
  )

  it('reports failures and backs off, then replaces a silent stream without a delay, until it is stopped', async () => {
    const { time, world, reports, reporter, until } = virtualTaskWorld()
    const starts = []
    async function* open(_request, signal) {
      if (starts.push(time.nowMs) <= 2) yield { error: { message: 'no leader' } }
      await abortable(new Promise(() => {}), signal)
    }
    const watch = keepWatching(open, { key: 'a' }, 5n, vi.fn(), reporter, world)
    await until(11_000)
    await watch.stop()
    await until(60_000)
    expect(starts).toEqual([0, 250, 750, 10_750])
    expect(reports).toEqual([
      '0: etcd ended the watch: no leader',
      '250: etcd ended the watch: no leader',
      '10750: recovered',
    ])
  })

  it('delivers each change of a busy key once, and reports no problem', async () => {
    const { world, reports, reporter, until } = virtualTaskWorld()
    const delivered = []
    async function* open({ create_request }, signal) {
      for (let revision = Number(create_request.start_revision); ; revision++) {
        await sleep(world.timers, 3_000, signal)
        yield { result: { events: [{ kv: { mod_revision: `${revision}` } }] } }
      }
    }
    keepWatching(open, { key: 'a' }, 1n, ([{ kv }]) => delivered.push(kv.mod_revision), reporter, world)
    await until(20_000)
    expect(delivered).toEqual(['1', '2', '3', '4', '5', '6'])
    expect(reports).toEqual([])
  })
})
