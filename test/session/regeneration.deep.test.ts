import { expect, test } from 'vitest'
import { explore } from './interleavings.ts'
import { inMemory } from './memory-backend.ts'
import { REVOCATIONS } from './revocation.ts'

test.each(REVOCATIONS)(
  'no interleaving of a regeneration and %s leaves the user logged in',
  async (_, revoke) => {
    const regenerate = async (sessions, id) => (await sessions.load(id))?.regenerate()
    const actors = [regenerate, (sessions, id) => revoke(sessions, id, id)]
    const check = async (sessions, id) => expect(await sessions.listOf(id)).toEqual([])
    const schedules = await explore(inMemory, actors, check)
    expect(schedules).toBeGreaterThan(100)
  },
)
