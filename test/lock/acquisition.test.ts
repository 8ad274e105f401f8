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

/**
 * Acquires on an engine that answers with these entries. `confirmed` lists the requests that it has confirmed since.
 */
function entering(
  entries: readonly QueueEntry[],
  timeoutMs = Number.POSITIVE_INFINITY,
): { acquired: Promise<unknown>; confirmed: string[] } {
  const confirmed: string[] = []
  const session = {
    engine: { enqueue: async () => ({ entries }) },
    keep: () => ({ alive: true, onEnd: () => () => {} }),
    markGranted: async () => void confirmed.push('pass'),
    dequeue: async () => void confirmed.push(await settle('leave')),
  } as unknown as KeepAliveSession
  const waitLimit = new WaitLimit(NODE_WORLD, timeoutMs, new CancellationToken(), [], () => new Error())
  const request = { what: 'permit printer', queue: 'printer', entry: OWN, onQueued: undefined }
  return { acquired: acquire(session, request, waitLimit, NODE_WORLD), confirmed }
}

it('an entry that learns late of its permit wakes the next waiter, which may have seen it waiting', async () => {
  const { acquired, confirmed } = entering([permit('holder'), OWN, permit('waiter')])
  await acquired
  expect(confirmed).toEqual(['pass'])
})

it('a free permit without a waiter behind it takes no second request', async () => {
  const { acquired, confirmed } = entering([permit('holder'), OWN])
  await acquired
  expect(confirmed).toEqual([])
})

it('an entry refused for its number of permits is removed before the error is thrown', async () => {
  const { acquired, confirmed } = entering([permit('holder', 5), OWN])
  await expect(acquired).rejects.toMatchObject({ code: 'LOCK_PERMITS_DIFFER' })
  expect(confirmed).toEqual(['leave'])
})

it('a try-lock that has lost a race is removed before the error is thrown', async () => {
  const { acquired, confirmed } = entering([permit('a'), permit('b'), OWN], 0)
  await expect(acquired).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  expect(confirmed).toEqual(['leave'])
})
