import assert from 'node:assert/strict'
import { connect, SqlFence } from 'fenbu/lock'
import { closing } from '../../cell.js'
import { openPool } from '../../setups/sql.js'
import { onEach } from '../engines.js'
import { ignore, members } from '../setups.js'

const ENGINES = ['fenbu', 'redis', 'postgres', 'mysql', 'etcd']

/** An unused lock stays for a minute as a container znode, and for a day as a row. */
const UNUSED = { keeps: { engineObjects: [1, 1] } }
const RETAINING = { fenbu: UNUSED, postgres: UNUSED, mysql: UNUSED }

const locking = (run) => (url) => {
  const locks = closing(connect(url, { ttlMs: 40_000 }))
  return { run: (name, signal) => run(locks, name, { signal }) }
}

export const rows = {
  ...onEach(ENGINES, 'contended locks', {
    covers: members('lock Locks', 'lock lockShared'),
    reconnects: true,
    on: RETAINING,
    open: locking(async (locks, name, options) => {
      const lease = await locks.lock(name, options)
      lease.signal.addEventListener('abort', ignore)
      await Promise.all([
        locks.lockShared(name, options).then((next) => next.close()),
        assert
          .rejects(locks.lock(name, { ...options, timeoutMs: 0 }), { code: 'LOCK_TIMEOUT' })
          .finally(() => lease.close()),
      ])
    }),
  }),
  // Redis has no counters.
  ...onEach(['fenbu', 'postgres', 'mysql', 'etcd'], 'permits and counters', {
    on: RETAINING,
    covers: [...members('lock Locks', 'permit counter'), 'lock SharedCounter.add'],
    open: locking(async (locks, name, options) => {
      await (await locks.permit(name, 2, options)).close()
      await locks.counter('visits').add(1)
    }),
  }),
  ...onEach(['postgres'], 'checks of a fence', {
    covers: ['lock SqlFence.check'],
    // The latest token of a resource is permanent.
    keeps: { engineObjects: [1, 1] },
    async open(url) {
      const { token } = await closing(connect(url, { ttlMs: 40_000 })).lock('stock')
      const pool = await openPool('postgres')
      const fence = new SqlFence({ dialect: 'postgres' })
      await pool.query(fence.ensureTable)
      const execute = async (text, values) => (await pool.query(text, values)).rowCount
      return { run: (name) => fence.check(execute, name, token) }
    },
  }),
  // These recipes are the same on every engine.
  ...onEach(['redis'], 'joint leases with a listener', {
    covers: ['lock Locks.lockAll'],
    open: locking(async (locks, name, options) => {
      const lease = await locks.lockAll([name, `${name}b`], options)
      lease.signal.addEventListener('abort', () => lease)
      await lease.close()
    }),
  }),
  ...onEach(['redis'], 'terms of a leader', {
    covers: ['lock Locks.lead'],
    gate: ['steady'],
    open: locking((locks, name, options) =>
      locks.lead(name, async (term) => term.signal.addEventListener('abort', () => term), options),
    ),
  }),
}
