import { createPool } from 'mysql2'
import pg from 'pg'
import { expect, it } from 'vitest'
import { connect, type TransactionsOptions } from '../../src/transaction/index.ts'

const LOG = 'postgres://host/log'
const POOL = { connect: () => Promise.reject(new Error('nothing is to be asked')) }

it.each([
  ['a URL as a database', LOG, 'postgres://me:s3cret@host/orders', /databases\.orders .* a Pool of pg/],
  ['a database that is missing', LOG, undefined, /databases\.orders is undefined/],
  ['a pool of mysql2 with callbacks', LOG, createPool('mysql://me:s3cret@127.0.0.1:1'), /mysql2\/promise/],
  ['a single client of pg', LOG, new pg.Client('postgres://me:s3cret@127.0.0.1:1'), /a Pool of pg/],
  ['a log in Redis', 'redis://me:s3cret@host/0', POOL, /log is "redis:.* PostgreSQL, MySQL/],
  ['a log without a scheme', 'decisions.db', POOL, /log is "decisions\.db".* URL/],
])('connect refuses %s, says what it takes, and shows no password', async (_what, log, orders, said) => {
  const error = await connect({ log, databases: { orders } } as TransactionsOptions).catch((thrown) => thrown)
  expect(error).toMatchObject({ code: 'OPTION_INVALID', message: expect.stringMatching(said) })
  expect(error.message).not.toContain('s3cret')
})
