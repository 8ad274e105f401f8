import { ServerResponse } from 'node:http'
import { connect } from 'fenbu/session'
import pg from 'pg'
import { closedLoopRate } from '../../harness/closed-loop.js'
import { peers } from '../../harness/peers.js'

const USERS = 32

export const unit = 'requests with a session on PostgreSQL per second'
export const other = 'a store by hand'
export const note =
  'Requests pass through express-session without HTTP, and each side has a pool of ten connections. The store by hand selects or overwrites one row.\n' +
  'fenbu also expires sessions, merges concurrent changes, refuses a standby, and keeps two connections free of writes.'

export const workloads = [
  { name: 'session-read', title: 'a read', open: sides((session) => session.views) },
  { name: 'session-write', title: 'a read and a write', open: sides((session) => ++session.views) },
]

function sides(handler) {
  return async (environment) => {
    await peers(['express-session'], console.error)
    const { default: expressSession } = await import('express-session')
    const url = await environment.distant(await environment.database())
    const sessions = await connect(url, { namespace: 'shop' })
    const pool = new pg.Pool({ connectionString: url })
    environment.defer(() => Promise.all([pool.end(), sessions.close()]))
    await pool.query('create table sessions (id text primary key, data json)')

    const side = async (store) => {
      const cookie = { maxAge: 3_600_000 }
      const options = { store, cookie, secret: 'bench', resave: false, saveUninitialized: false }
      const middleware = expressSession(options)
      const logIn = () => request(middleware, undefined, (session) => (session.views = 1))
      const cookies = await Promise.all(Array.from({ length: USERS }, logIn))
      return (inFlight, forMs) =>
        closedLoopRate((worker) => request(middleware, cookies[worker], handler), inFlight, forMs)
    }
    return {
      fenbu: await side(sessions.store()),
      other: await side(Object.assign(new expressSession.Store(), storeByHand(pool))),
    }
  }
}

function storeByHand(pool) {
  const upsert = 'insert into sessions values ($1, $2) on conflict (id) do update set data = $2'
  return {
    get(id, done) {
      const select = 'select data from sessions where id = $1'
      pool.query(select, [id], (error, found) => done(error, found?.rows[0]?.data))
    },
    set: (id, data, done) => pool.query(upsert, [id, data], done),
  }
}

/** Resolves with the cookie of the response. The handler returns the number of views, which a lost session lacks. */
function request(middleware, cookie, handler) {
  return new Promise((resolve, reject) => {
    const req = { method: 'GET', url: '/', headers: { cookie } }
    const res = new ServerResponse(req)
    res.end = () => resolve(res.getHeader('set-cookie')?.[0].split(';')[0])
    middleware(req, res, (error) => {
      if (error || !handler(req.session)) reject(error ?? new Error('the session was lost'))
      else res.end()
    })
  })
}
