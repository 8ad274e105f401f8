import pg from 'pg'
import { work } from '../work.js'

export async function dial({ url, options }) {
  const pool = new pg.Pool({ connectionString: url, ...options })
  await pool.query('create table orders (id int primary key)')

  return async (id) => {
    const connection = await pool.connect()
    try {
      await connection.query('begin')
      await connection.query('insert into orders values ($1)', [id])
      await work(id)
      await connection.query('commit')
      return id
    } finally {
      connection.release()
    }
  }
}
