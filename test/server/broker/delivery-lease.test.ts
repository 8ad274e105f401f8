import { setImmediate as settled } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { DeliveryLease } from '../../../src/server/broker/cluster/delivery-lease.ts'
import { LEASE_MS } from '../../../src/server/broker/core/leader-lease.ts'

/** A leader whose read barriers succeed while `hasMajority` is true, and stay pending otherwise. */
function leader() {
  const node = {
    nowMs: 0,
    role: 'leader',
    epoch: 1,
    lastIndex: 5,
    appliedIndex: 5,
    hasMajority: true,
    answerMs: 0,
  }
  const events = []
  const pending = []
  const replica = {
    status: () => node,
    get appliedIndex() {
      return node.appliedIndex
    },
    readBarrier: () => new Promise((resolve) => pending.push({ resolve, askedMs: node.nowMs })),
  }
  const lease = new DeliveryLease(
    replica,
    { monotonicMs: () => node.nowMs },
    {
      begin: (epoch) => events.push(`begin ${epoch}`),
      end: (reason) => events.push(`end: ${reason}`),
      resume: () => events.push('resume'),
    },
  )
  const pass = async (ms) => {
    for (const untilMs = node.nowMs + ms; node.nowMs < untilMs; node.nowMs += 25) {
      lease.tick()
      while (node.hasMajority && pending[0]?.askedMs + node.answerMs <= node.nowMs) pending.shift().resolve()
      await settled()
    }
  }
  return { node, events, lease, pass, pending }
}

it('a new leader serves only after the lease of its predecessor has expired', async () => {
  const { events, pass } = leader()
  await pass(LEASE_MS)
  expect(events).toEqual([])
  await pass(25)
  expect(events).toEqual(['begin 1'])
})

it('a leader without a majority stops delivering, and a late answer extends nothing', async () => {
  const { node, events, lease, pass } = leader()
  await pass(2 * LEASE_MS)
  expect(lease.isHeld).toBe(true)
  node.hasMajority = false
  await pass(2 * LEASE_MS)
  expect(lease.isHeld).toBe(false)
  node.hasMajority = true
  await pass(25)
  expect(lease.isHeld).toBe(false)
  await pass(25)
  expect(lease.isHeld).toBe(true)
  expect(events).toEqual(['begin 1', 'resume'])
})

it('the lease has no gaps if a barrier takes a round trip of 200 ms and waits for a heartbeat', async () => {
  const { node, events, lease, pass } = leader()
  node.answerMs = 250
  await pass(2 * LEASE_MS)
  for (let tick = 0; tick < 100; tick++) {
    expect(lease.isHeld, `at ${node.nowMs} ms`).toBe(true)
    await pass(25)
  }
  expect(events).toEqual(['begin 1'])
})

it('the lease ends before a successor whose clock is a tenth faster has waited for it', async () => {
  const { node, lease, pass, pending } = leader()
  await pass(2 * LEASE_MS)
  node.hasMajority = false
  while (pending.length === 0) await pass(25)
  const { resolve, askedMs } = pending.shift()
  resolve()
  await settled()
  node.nowMs = askedMs + 0.8 * LEASE_MS
  expect(lease.isHeld).toBe(true)
  node.nowMs = askedMs + LEASE_MS / 1.1
  expect(lease.isHeld).toBe(false)
})

it('renewals that get no answer do not pile up', async () => {
  const { node, pass, pending } = leader()
  node.hasMajority = false
  await pass(10 * LEASE_MS)
  expect(pending).toHaveLength(5)
})

it('an interrupted leader resumes only when its earlier proposals are applied', async () => {
  const { node, events, lease, pass } = leader()
  await pass(2 * LEASE_MS)
  node.lastIndex = 6
  lease.interrupt('rejected')
  expect(lease.isHeld).toBe(false)
  await pass(2 * LEASE_MS)
  expect(events).toEqual(['begin 1', 'end: rejected'])
  node.appliedIndex = 6
  await pass(25)
  expect(events.at(-1)).toBe('begin 1')
})

it('a leader that was deposed and elected again between two ticks starts afresh', async () => {
  const { node, events, pass } = leader()
  await pass(2 * LEASE_MS)
  node.epoch = 3
  await pass(2 * LEASE_MS)
  expect(events).toEqual(['begin 1', expect.stringContaining('end'), 'begin 3'])
})
