import { describe, expect, it, vi } from 'vitest'
import { Relay } from '../../src/outbox/core/relay.ts'

const waiter = () => ({ resolve: vi.fn(), reject: vi.fn() })

/** A relay with batches of two. The test answers its leases, and the publishes of events that begin with `slow`. */
function openRelay() {
  const leases = []
  const urgencies = []
  const removed = []
  const slow = new Map()
  const timers = new Set()
  const relay = new Relay<string>({
    batchSize: 2,
    batchBytes: 100,
    bytesOf: () => 100,
    hasUntried: (_dueMs, _unfinished, answer) => answer.resolve(false),
    lateMs: 1,
    publishTimeoutMs: 10,
    nowMs: () => 0,
    after(delayMs, callback) {
      const timer = { delayMs, callback, cancel: () => timers.delete(timer) }
      timers.add(timer)
      return timer
    },
    idOf: (event) => event,
    topicOf: (event) => event,
    requestBatch(urgency) {
      urgencies.push(urgency)
      relay.runBatch(waiter())
    },
    leaseDue: (_, leased) => leases.push(leased),
    publish: (event, published) =>
      event.startsWith('slow') ? slow.set(event, published) : published.resolve(),
    timedOut() {},
    remove(events, done) {
      removed.push(...events)
      done.resolve()
    },
    postpone: (_, done) => done.resolve(),
  })
  relay.wake()

  const lease = (...events: string[]) => leases.shift().resolve(events)
  /** Leases an event, and lets its publish become late. */
  const leaseLate = (event: string) => {
    lease(event)
    const timer = [...timers].find(({ delayMs }) => delayMs === 1)
    timer.cancel()
    timer.callback()
  }
  return { relay, urgencies, removed, slow, timers, leases, lease, leaseLate }
}

describe('the relay', () => {
  it('pauses if it was woken during a batch, and not when it is idle', () => {
    const { relay, urgencies, lease } = openRelay()
    relay.wake()
    lease('a')
    lease('b')
    relay.wake()
    expect(urgencies).toEqual(['soon', 'after-pause', 'soon'])
  })

  it('does not pause after a full batch', () => {
    const { urgencies, lease } = openRelay()
    lease('a', 'b')
    expect(urgencies).toEqual(['soon', 'soon'])
  })

  it('does not pause while a flush waits', () => {
    const { relay, urgencies, lease } = openRelay()
    relay.wake()
    relay.flush(waiter())
    lease('a')
    expect(urgencies).toEqual(['soon', 'now'])
  })

  it('ends a flush after the late publishes before it, although later ones are pending', () => {
    const { relay, removed, slow, lease, leaseLate } = openRelay()
    const flushed = waiter()
    relay.flush(flushed)
    leaseLate('slow 1')
    relay.wake()
    leaseLate('slow 2')
    expect(flushed.resolve).not.toHaveBeenCalled()

    slow.get('slow 1').resolve()
    lease()
    expect(removed).toEqual(['slow 1'])
    expect(flushed.resolve).toHaveBeenCalledOnce()
  })

  it('stores the result of a late publish before it closes, and leases nothing more', () => {
    const { relay, removed, slow, leases, leaseLate } = openRelay()
    leaseLate('slow')
    const closed = waiter()
    relay.close(closed)
    expect(closed.resolve).not.toHaveBeenCalled()

    slow.get('slow').resolve()
    expect([removed, leases]).toEqual([['slow'], []])
    expect(closed.resolve).toHaveBeenCalledOnce()
  })

  it('keeps leasing while several topics have the bytes of a batch in late publishes', () => {
    const { relay, leases, leaseLate } = openRelay()
    for (const topic of [1, 2, 3, 4]) {
      leaseLate(`slow ${topic}`)
      relay.wake()
    }
    expect(leases).toHaveLength(1)
  })

  it('abandons its publishes when it is stopped', () => {
    const { relay, removed, slow, timers, lease, leaseLate } = openRelay()
    leaseLate('slow 1')
    relay.wake()
    lease('slow 2')
    const closed = waiter()
    relay.close(closed)
    relay.stop()
    expect(closed.resolve).toHaveBeenCalledOnce()

    for (const published of slow.values()) published.resolve()
    expect([removed, timers.size]).toEqual([[], 0])
  })
})
