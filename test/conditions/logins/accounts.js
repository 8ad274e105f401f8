// An account of its own on each engine, and the engine's words for each refusal.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { TLSSocket } from 'node:tls'
import { closing, defer, given, uniqueName } from '../cell.js'
import { openPool } from '../setups/sql.js'

export const PASSWORD = 'hunter2'

export const changed = (url, parts) => Object.assign(new URL(url), parts).href

/** `open` returns the account's `url`, and `revoke`, which also ends its connections, and `grant`. */
export const ENGINES = {
  postgres: {
    needs: ['postgres'],
    login: /role .* (does not exist|is not permitted to log in)/,
    database: /database .* does not exist/,
    secure: (host) => [`postgres://shop@${host}/shop?sslmode=verify-full`],
    async open() {
      const [admin, username] = [await openPool('postgres'), uniqueName()]
      await admin.query(`create role ${username} superuser login`)
      return {
        url: changed(given.postgres, { username, password: PASSWORD }),
        grant: () => admin.query(`alter role ${username} login`),
        async revoke() {
          await admin.query(`alter role ${username} nologin`)
          await admin.query(
            `select pg_terminate_backend(pid) from pg_stat_activity where usename = '${username}'`,
          )
        },
      }
    },
  },
  mysql: {
    needs: ['mysql'],
    login: /Access denied|Server requested authentication/,
    database: /Unknown database/,
    async open() {
      const [admin, username] = [await openPool('mysql'), uniqueName()]
      // Without TLS, MySQL cannot check a password that is not in its cache.
      const user = `${username}@'127.0.0.1'`
      await admin.query(`create user ${user}`)
      await admin.query(`grant all on *.* to ${user}`)
      return {
        url: changed(given.mysql, { username, password: '' }),
        grant: () => admin.query(`alter user ${user} account unlock`),
        async revoke() {
          await admin.query(`alter user ${user} account lock`)
          const [found] = await admin.query('select id from information_schema.processlist where user = ?', [
            username,
          ])
          for (const { id } of found) await admin.query(`kill ${id}`)
        },
      }
    },
  },
  redis: {
    needs: ['redis'],
    login: /WRONGPASS/,
    secure: (host) => [`rediss://${host}`],
    async open() {
      const [admin, username] = [new (await import('ioredis')).default(given.redis), uniqueName()]
      defer(() => admin.disconnect())
      const grant = () => admin.acl('setuser', username, 'on', `>${PASSWORD}`, '~*', '&*', '+@all')
      await grant()
      return {
        url: changed(given.redis, { username, password: PASSWORD }),
        grant,
        revoke: () => admin.acl('deluser', username),
      }
    },
  },
  fenbu: {
    login: /rejected the credentials|does not accept this user|too many wrong passwords/,
    secure: (host) => [`fenbu://${host}`, { tls: {} }],
    open: () => openServer('fenbu'),
  },
  amqp: {
    login: /Login was refused/,
    database: /vhost/,
    secure: (host) => [`amqps://${host}`],
    open: () => openServer('amqp'),
  },
}

async function openServer(scheme) {
  const only = (name) => ({
    coordination: {
      requireAuth: [`${name}:${createHash('sha1').update(`${name}:${PASSWORD}`).digest('base64')}`],
    },
    mq: {
      users: [
        { name, password: PASSWORD, permissions: { '/': { configure: '.*', write: '.*', read: '.*' } } },
      ],
    },
  })
  const { startServer } = await import('fenbu/server')
  const server = closing(await startServer({ temporary: true, port: 0, ...only('shop') }))
  return {
    url: `${scheme}://shop:${PASSWORD}@127.0.0.1:${server.port}`,
    grant: () => server.reloadUsers(only('shop')),
    revoke: () => server.reloadUsers(only('other')),
  }
}

/** Returns the `host:port` of a server that presents a certificate of an unknown authority. */
export async function startUntrustedServer(engine) {
  const read = (type) =>
    readFileSync(new URL(`../../platform/host/certificates/untrusted.${type}`, import.meta.url))
  const server = createServer((socket) => {
    const secure = () =>
      new TLSSocket(socket, { isServer: true, cert: read('crt'), key: read('key') }).on('error', () => {})
    socket.on('error', () => {})
    // A client of PostgreSQL first asks whether the server has TLS.
    if (engine === 'postgres') socket.once('data', () => socket.write('S', secure))
    else secure()
  })
  await once(closing(server).listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${server.address().port}`
}

/** One row for each of the engines. `gate` lists conditions by engine. */
export function onEngines(name, engines, { gate = {}, ...row }) {
  const rowOn = (engine) => ({ ...row, engine, needs: ENGINES[engine].needs, gate: gate[engine] })
  return Object.fromEntries(engines.map((engine) => [`${name} on ${engine}`, rowOn(engine)]))
}
