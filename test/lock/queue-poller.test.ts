import { expect, it } from 'vitest'
import { VirtualTime } from '../../sim/simulator/index.ts'
import { QueuePoller } from '../../src/lock/engines/sql/queue-poller.ts'

const entry = (id) => ({ id, kind: 'exclusive' })

/** A poller in virtual time. All queues have the entries of `state`, and those whose id begins with "own" are the client's. */
function polling(ids) {
  const time = new VirtualTime()
  const state = { entries: ids.map(entry), isDown: false }
  const readsMs = []
  const read = async (queue) => {
    readsMs.push(time.nowMs)
    if (state.isDown) throw new Error('no answer')
    poller.observe(queue, state.entries, poller.firstWaiter(queue))
  }
  const world = { clock: { monotonicMs: () => time.nowMs }, timers: time }
  const poller = new QueuePoller({ poll: read, isOwn: ({ id }) => id.startsWith('own') }, world)

  const woken = []
  const wait = (id, queue = 'sku', signal = undefined, deadlineMs = Infinity) =>
    poller.waitForTurn(queue, entry(id), signal, deadlineMs).then(() => woken.push(id))
  const pass = async (ms) => {
    let hasPassed = false
    time.after(ms, () => {
      hasPassed = true
    })
    await time.run(
      () => new Promise(setImmediate),
      Number.POSITIVE_INFINITY,
      () => hasPassed,
    )
  }
  return { state, readsMs, woken, wait, pass }
}

it.each([
  [5, 2],
  [1_000, 100],
  [60_000, 500],
])('a release by another client after %i ms is seen within %i ms', async (heldMs, delayMs) => {
  const { state, woken, wait, pass } = polling(['holder', 'own1', 'own2'])
  void wait('own1')
  void wait('own2')
  await pass(heldMs)
  expect(woken).toEqual([])
  state.entries.shift()
  await pass(delayMs + 1)
  expect(woken).toEqual(['own1'])
})

it("sees a release shortly before the waiter's deadline", async () => {
  const { state, woken, wait, pass } = polling(['holder', 'own'])
  void wait('own', 'sku', undefined, 10_400)
  await pass(10_380)
  state.entries.shift()
  await pass(15)
  expect(woken).toEqual(['own'])
})

it('polls quickly again once a waiter has advanced', async () => {
  const { state, woken, wait, pass } = polling(['slow', 'quick', 'own'])
  void wait('own')
  await pass(60_100)
  state.entries.shift()
  await pass(410)
  state.entries.shift()
  await pass(3)
  expect(woken).toEqual(['own'])
})

it('polls idle queues together, twice a second, whatever the number of waiters', async () => {
  const { readsMs, wait, pass } = polling(['holder', 'own1', 'own2'])
  for (const queue of ['a', 'b']) {
    for (const id of ['own1', 'own2']) void wait(id, queue)
    await pass(10_033)
  }
  readsMs.length = 0
  await pass(1_000)
  expect(readsMs).toEqual([20_500, 20_500, 21_000, 21_000])
})

it('polls rarely behind a holder of its own client, and not at all once the waiter has left', async () => {
  const { readsMs, wait, pass } = polling(['own1', 'own2'])
  const left = new AbortController()
  const waiting = wait('own2', 'sku', left.signal)
  await pass(600)
  left.abort(new Error('left'))
  await expect(waiting).rejects.toThrow('left')
  await pass(2_000)
  expect(readsMs).toEqual([2, 500])
})

it('polls again after a failure, and wakes a waiter whose entry is gone', async () => {
  const { state, woken, wait, pass } = polling([])
  state.isDown = true
  void wait('own')
  await pass(100)
  state.isDown = false
  await pass(500)
  expect(woken).toEqual(['own'])
})

it('takes only its first waiter for gone if an excerpt lacks it, and polls a long queue less often', async () => {
  const { state, readsMs, woken, wait, pass } = polling([])
  const at = (id, position) => ({ ...entry(id), position })
  state.entries = [at('holder', 0), at('own2', 20), at('last', 1_999)]
  for (const id of ['own1', 'own2', 'own3']) void wait(id)
  await pass(300)
  expect(woken).toEqual(['own1'])
  expect(readsMs).toEqual([2, 12, 212])
})
