import { connect } from 'fenbu/lock'
import mysql from 'mysql2/promise'
import { lockSide } from '../lock-side.js'

export const unit = 'locks on MariaDB per second'
export const other = 'bare GET_LOCK'
export const note =
  '`GET_LOCK` is a limit in the same way, on a `mysql2` pool of ten connections. fenbu needs two round trips to acquire a lock, and one to release it.'

export const workloads = [
  { name: 'mysql-lock-distinct', title: 'distinct keys', open: sides((worker) => `order/${worker}`) },
  { name: 'mysql-lock-contended', title: 'one key', open: sides(() => 'stock') },
]

function sides(keyOf) {
  return async (environment) => {
    const url = await environment.distant(await environment.mysqlDatabase())
    const locks = connect(url)
    const pool = mysql.createPool(url)
    environment.defer(() => Promise.all([pool.end(), locks.close()]))

    return {
      fenbu: lockSide(keyOf, (key) => locks.lock(key)),
      other: lockSide(keyOf, (key) => namedLock(pool, key)),
    }
  }
}

async function namedLock(pool, key) {
  const connection = await pool.getConnection()
  const [[{ held }]] = await connection.query('select get_lock(?, 10) as held', [key])
  if (held !== 1) throw new Error(`GET_LOCK did not get ${key}`)
  return { close: () => connection.query('do release_lock(?)', [key]).finally(() => connection.release()) }
}
