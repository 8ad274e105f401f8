// An express application with one of the stores. It sends its port, and answers each message with its CPU time in µs.
import { RedisStore } from 'connect-redis'
import express from 'express'
import session from 'express-session'
import { createClient } from 'redis'
import { importFrom } from '../../test/release/released-build.js'
import { sessionData } from './data.js'

const [name, url, release] = process.argv.slice(2)
const { connect } = await (name === 'release'
  ? importFrom(release, 'fenbu/session')
  : import('fenbu/session'))
const store =
  name === 'connectRedis'
    ? new RedisStore({ client: await createClient({ url }).connect() })
    : (await connect(url, { namespace: 'shop' })).store()

const web = express().set('etag', false)
web.use(
  session({ store, secret: 'bench', resave: false, saveUninitialized: false, cookie: { maxAge: 3_600_000 } }),
)
web.get('/login', (request, response) => {
  Object.assign(request.session, sessionData(Number(request.query.user)))
  response.json({ views: 0 })
})
web.get('/read', (request, response) => response.json({ views: request.session.views }))
web.get('/write', (request, response) => response.json({ views: ++request.session.views }))

const server = web.listen(0, '127.0.0.1', () => process.send(server.address().port))
server.keepAliveTimeout = 0
process.on('message', () => process.send(process.cpuUsage().user + process.cpuUsage().system))
process.on('disconnect', () => process.exit())
