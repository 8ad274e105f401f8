import { chown, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { firstValue, startFailoverPair, until } from '../../../../interop/postgres-failover.ts'
import { startRealPostgres, startRealPostgresReplica } from '../../../../interop/real-postgres.ts'
import { pem, SERVER_FILES } from '../../certificates.ts'
import { rightsOf } from '../rights.ts'
import { behindRelay, commonConditions, type EngineTable } from '../suite.ts'

/** Only processes are killed here, so what the server has written survives without a sync. */
const start = async (own, settings = []) =>
  own(await startRealPostgres(['fsync=off', 'shared_buffers=16MB', ...settings]))
/** Only the scenarios with transactions set it, because a replica does not start with a lower value than its primary. */
const PREPARED = ['max_prepared_transactions=20']

export const POSTGRES: EngineTable = {
  name: 'PostgreSQL',
  modules: ['sessions', 'locks', 'ids', 'registry'],
  conditions: {
    ...commonConditions(start),
    'full store': 'It has no quota. With a full disk it stops, or its operator makes it read-only.',
    'read-only store': {
      reason: /read-only transaction/,
      reports: ['registry'],
      async start(own) {
        const { url } = await start(own)
        return { url, begin: () => setReadOnly(url, 'on'), end: () => setReadOnly(url, 'off') }
      },
    },
    'planned failover': {
      async start(own) {
        const primary = await start(own)
        const replica = own(await startRealPostgresReplica(primary))
        const { url, relay } = await behindRelay(own, primary)
        return {
          url,
          /** A switchover: the old primary ends its sessions, and the replica catches up before it is promoted. */
          async failOver() {
            relay.refuseConnections()
            const others = `from pg_stat_activity where backend_type = 'client backend' and pid <> pg_backend_pid()`
            await until(primary.url, `select count(pg_terminate_backend(pid)) = 0 ${others}`)
            const position = await firstValue(primary.url, 'select pg_current_wal_flush_lsn()')
            await until(replica.url, `select pg_last_wal_replay_lsn() >= '${position}'`)
            await firstValue(replica.url, 'select pg_promote(true, 120)')
            await primary.kill()
            relay.moveTo(replica.url)
            relay.acceptConnections()
          },
        }
      },
    },
    'lagging standby': { also: ['transactions'], start: (own) => startFailoverPair(own, 'synchronous') },
    compaction: {
      async start(own) {
        const { url } = await start(own)
        return {
          url,
          compact: () =>
            firstValue(url, 'vacuum full fenbu_session, fenbu_lock, fenbu_lock_record, fenbu_registry'),
        }
      },
    },
    'documented rights': {
      also: ['transactions'],
      async start(own) {
        const { url } = await start(own, PREPARED)
        await firstValue(url, 'revoke all on schema public from public')
        const grant = async (module) => {
          await firstValue(url, `create role ${module} login`)
          for (const right of rightsOf('PostgreSQL', module))
            await firstValue(url, `grant ${right} to ${module}`)
          return url.replace('//postgres@', `//${module}@`)
        }
        return { url, grant }
      },
    },
    'private authority': {
      also: ['transactions'],
      async start(own) {
        const { url, restart } = await start(own, PREPARED)
        await requireTls(url)
        await restart()
        return { url: `${url}?sslmode=verify-full&sslrootcert=${encodeURIComponent(SERVER_FILES.ca)}` }
      },
    },
  },
}

/** The server reads only a key that belongs to its own user. */
async function requireTls(url) {
  const folder = await firstValue(url, 'show data_directory')
  const { uid, gid } = await stat(folder)
  const files = {
    'server.crt': pem('server.crt'),
    'server.key': pem('server.key'),
    'pg_hba.conf': 'hostssl all all all trust',
  }
  for (const [name, text] of Object.entries(files)) {
    await writeFile(join(folder, name), text, { mode: 0o600 })
    await chown(join(folder, name), uid, gid)
  }
  await firstValue(url, 'alter system set ssl = on')
}

async function setReadOnly(url, value) {
  await firstValue(url, `alter system set default_transaction_read_only = ${value}`)
  await firstValue(url, 'select pg_reload_conf()')
  await until(url, `select current_setting('default_transaction_read_only') = '${value}'`)
}
