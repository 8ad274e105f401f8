import { setImmediate as nextTurn } from 'node:timers/promises'
import { closedLoopRate } from '../harness/closed-loop.js'

/** Holds each lock for one turn of the event loop, and checks that it has no other holder. */
export function lockSide(keyOf, lock) {
  const held = new Set()
  const cycle = async (worker) => {
    const key = keyOf(worker)
    const lease = await lock(key, worker)
    if (held.has(key)) throw new Error(`${key} has two holders`)

    held.add(key)
    await nextTurn()
    held.delete(key)
    await lease.close()
  }
  return (inFlight, forMs) => closedLoopRate(cycle, inFlight, forMs)
}
