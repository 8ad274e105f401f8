import { describe, expect, it, vi } from 'vitest'
import { Subscriptions } from '../../../src/platform/engines/subscriptions.ts'
import { virtualTaskWorld } from '../../task-world.ts'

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
