import assert from 'node:assert/strict'
import { connect } from 'fenbu/lock'
import { rows as callbacks } from '../../callbacks/rows/lock.js'
import { closing, forEach, given, uniqueName } from '../../cell.js'
import { rows as handles } from '../../closing/rows/lock.js'
import { LOCK_ENGINES, untilAborted } from '../../closing/setups.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { notifiedOfClose, owned } from '../owners.js'

export const rows = {
  ...fromCallbacks(callbacks),
  ...fromClosing(handles),
  ...forEach(LOCK_ENGINES, (engine) => {
    const needs = [engine]
    return {
      [`the work of a leader on ${engine}`]: owned({
        needs,
        calls: ['lock', 'endTerm'],
        drains: ['locks.close'],
        shortMs: 4_000,
        open(work, limitMs) {
          const locks = closing(connect(given[engine], { ttlMs: Math.min(limitMs, 40_000) }))
          let current
          const lead = (term) => {
            current = term
            return work()
          }
          return {
            locks,
            lock: () => locks.lock(uniqueName()),
            endTerm: () => current.close(),
            trigger: () =>
              locks.lead(uniqueName(), lead).catch(({ code }) => assert.equal(code, 'LOCK_CLOSED')),
          }
        },
      }),
      ...forEach(['lease', 'locks'], (owner) => ({
        [`a listener of a lease at the close of the ${owner} on ${engine}`]: notifiedOfClose(
          async (listener) => {
            const locks = closing(connect(given[engine]))
            const lease = await locks.lock(uniqueName())
            lease.signal.addEventListener('abort', listener)
            return { lease, locks }[owner]
          },
          { needs },
        ),
      })),
      [`a listener of a term on ${engine}`]: notifiedOfClose(
        (listener) =>
          new Promise((resolve, reject) => {
            const locks = connect(given[engine])
            const work = (term) => {
              term.signal.addEventListener('abort', listener)
              resolve(locks)
              return untilAborted(term)
            }
            locks.lead(uniqueName(), work).catch(reject)
          }),
        { needs },
      ),
    }
  }),
}
