import { connect } from 'fenbu/lock'
import pg from 'pg'
import { lockSide } from '../lock-side.js'

export const unit = 'locks on PostgreSQL per second'
export const other = 'bare advisory locks'
export const note =
  'Advisory locks are a limit: they write nothing, do not expire and have no fencing token. Each occupies one of the ten connections of a `pg` pool.\n' +
  'fenbu sends the concurrent requests of a client in one statement. A handover between two clients also needs a poll.'

export const workloads = [
  { name: 'lock-distinct', title: 'distinct keys', open: sides((worker) => `order/${worker}`, 1) },
  { name: 'lock-contended', title: 'one key', open: sides(() => 'stock', 1) },
  { name: 'lock-clients', title: 'one key and 8 clients', open: sides(() => 'stock', 8) },
]

/** Several clients of fenbu stand for several processes. */
function sides(keyOf, clientCount) {
  return async (environment) => {
    const url = await environment.distant(await environment.database())
    const clients = Array.from({ length: clientCount }, () => connect(url))
    const pool = new pg.Pool({ connectionString: url })
    environment.defer(() => Promise.all([pool.end(), ...clients.map((locks) => locks.close())]))

    return {
      fenbu: lockSide(keyOf, (key, worker) => clients[worker % clientCount].lock(key)),
      other: lockSide(keyOf, (key) => advisoryLock(pool, key)),
    }
  }
}

async function advisoryLock(pool, key) {
  const client = await pool.connect()
  await client.query('select pg_advisory_lock(hashtext($1))', [key])
  return {
    close: () =>
      client.query('select pg_advisory_unlock(hashtext($1))', [key]).finally(() => client.release()),
  }
}
