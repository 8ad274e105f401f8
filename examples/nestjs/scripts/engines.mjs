// Temporary engines for `npm start` and `npm test`: a fenbu server, and PGlite, a PostgreSQL in WebAssembly.
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { promisify } from 'node:util'
import { PGlite } from '@electric-sql/pglite'
import { PGLiteSocketServer } from '@electric-sql/pglite-socket'
import { startServer } from 'fenbu/testing'

/** Starts the engines, puts their URLs into the environment and creates the tables. Returns a function that stops them. */
export async function startEngines() {
  const server = await startServer()
  process.env.FENBU_URL = server.url
  process.env.DECISION_LOG_URL = `${server.url}/shop`

  const stopDatabases = await startDatabases()
  return () => Promise.all([server.close(), stopDatabases()])
}

/** Like `startEngines`, without the fenbu server. A test starts that itself, so that it can call `settle`. */
export async function startDatabases() {
  process.env.SESSION_SECRET = randomUUID()
  process.env.STOCK_TOKEN = randomUUID()
  // PGlite has one session, in which the statements of several connections would get mixed up.
  process.env.DATABASE_POOL_SIZE = '1'

  const stops = []
  for (const service of ['ORDERS', 'STOCK', 'DELIVERY']) {
    const db = await PGlite.create()
    const socket = new PGLiteSocketServer({ db, port: 0, maxConnections: 100 })
    await socket.start()
    process.env[`${service}_DATABASE_URL`] = `postgres://postgres@${socket.getServerConn()}/postgres`
    stops.push(() => socket.stop().then(() => db.close()))
  }

  await promisify(execFile)(process.execPath, ['dist/create-tables.js'])
  return () => Promise.all(stops.map((stop) => stop()))
}
