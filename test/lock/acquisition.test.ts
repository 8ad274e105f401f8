import { setImmediate as settle } from 'node:timers/promises'
import { expect, it } from 'vitest'
import type { QueueEntry } from '../../src/lock/core/index.ts'
import { acquire } from '../../src/lock/recipes/acquisition.ts'
import { CancellationToken } from '../../src/lock/recipes/cancellation-token.ts'
import { WaitLimit } from '../../src/lock/recipes/wait-limit.ts'
import type { KeepAliveSession } from '../../src/lock/session/keep-alive-session.ts'
import { NODE_WORLD } from '../../src/lock/world.ts'

const permit = (id: string, permits = 2): QueueEntry => ({ id, kind: 'permit', permits })
const OWN = permit('own')

/** Enters a queue that the engine answers with these places; `told` is what the engine has confirmed since. */
function entering(entries: readonly QueueEntry[]): { acquired: Promise<unknown>; told: string[] } {
  const told: string[] = []
  const session = {
    engine: { enqueue: async () => ({ entries }) },
    onEnd: () => () => {},
    markGranted: async () => void told.push('pass'),
    dequeue: async () => void told.push(await settle('leave')),
  } as unknown as KeepAliveSession
  const waitLimit = new WaitLimit(
    NODE_WORLD,
    Number.POSITIVE_INFINITY,
    new CancellationToken(),
    [],
    () => new Error(),
  )
  const request = { what: 'permit printer', queue: 'printer', entry: OWN, onQueued: undefined }
  return { acquired: acquire(session, request, waitLimit, NODE_WORLD), told }
}

it('who learns late that it has a permit wakes the one behind it, who may have seen it waiting', async () => {
  const { acquired, told } = entering([permit('holder'), OWN, permit('waiter')])
  await acquired
  expect(told).toEqual(['pass'])
})

it('a free permit that nobody stands behind takes no second request', async () => {
  const { acquired, told } = entering([permit('holder'), OWN])
  await acquired
  expect(told).toEqual([])
})

it('who is refused for its number of permits has left before it is told: its process may end of that', async () => {
  const { acquired, told } = entering([permit('holder', 5), OWN])
  await expect(acquired).rejects.toMatchObject({ code: 'LOCK_PERMITS_DIFFER' })
  expect(told).toEqual(['leave'])
})
