import { setImmediate as settle } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { acquire } from '../../src/lock/acquisition.ts'
import type { Place } from '../../src/lock/core/index.ts'
import { Ending } from '../../src/lock/ending.ts'
import type { KeptSession } from '../../src/lock/kept-session.ts'
import { Patience } from '../../src/lock/patience.ts'
import { NODE_WORLD } from '../../src/lock/world.ts'

const permit = (id: string, permits = 2): Place => ({ id, kind: 'permit', permits })
const OWN = permit('own')

/** Enters a queue that the engine answers with these places; `told` is what the engine has confirmed since. */
function entering(places: readonly Place[]): { acquired: Promise<unknown>; told: string[] } {
  const told: string[] = []
  const session = {
    engine: { enter: async () => ({ places }) },
    onEnd: () => () => {},
    pass: async () => void told.push('pass'),
    leave: async () => void told.push(await settle('leave')),
  } as unknown as KeptSession
  const patience = new Patience(NODE_WORLD, Number.POSITIVE_INFINITY, new Ending(), [], () => new Error())
  const wish = { what: 'permit printer', queue: 'printer', place: OWN, onQueued: undefined }
  return { acquired: acquire(session, wish, patience, NODE_WORLD), told }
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
