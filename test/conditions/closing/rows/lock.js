import { connect } from 'fenbu/lock'
import { uniqueName } from '../../cell.js'
import { assertFree, LOCK_ENGINES, NAME, onEach, untilAborted } from '../setups.js'

export const rows = {
  ...onEach(LOCK_ENGINES, 'held locks', {
    covers: ['lock Locks.close'],
    conditions: ['idle', 'busy', 'slow'],
    async open(url) {
      const locks = connect(url, { ttlMs: 40_000 })
      await locks.lock(NAME)
      return {
        handle: locks,
        use: () => locks.lock(uniqueName()),
        verify: (direct) => assertFree(direct, NAME),
      }
    },
  }),
  ...onEach(LOCK_ENGINES, 'a leader', {
    conditions: ['idle'],
    async open(url) {
      const locks = connect(url)
      await new Promise((resolve, reject) => {
        locks.lead(NAME, (term) => Promise.all([resolve(), untilAborted(term)])).catch(reject)
      })
      return { handle: locks }
    },
  }),
  ...onEach(LOCK_ENGINES, 'a lease, which waits until it is lost,', {
    covers: ['lock Lease.close'],
    conditions: ['idle'],
    async open(url) {
      const locks = connect(url, { ttlMs: 6_000 })
      return { handle: await locks.lock(NAME), beneath: [locks] }
    },
  }),
}
