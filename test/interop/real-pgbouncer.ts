import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../free-port.ts'
import { startEngine } from './engine-process.ts'

/** PgBouncer refuses to run as root. */
const NOBODY = { uid: 65534, gid: 65534 }

/**
 * Debian's PgBouncer in transaction mode, in front of the database of a URL. The name `log` is a second pool for it.
 * `settings` are lines of its section `[pgbouncer]`.
 */
export async function startRealPgBouncer(
  database: string,
  settings: readonly string[] = ['default_pool_size = 4'],
): Promise<{ url: string; stop(): Promise<void> }> {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-pgbouncer-'))
  await chmod(folder, 0o755)
  const [url, port, file] = [new URL(database), await freePort(), join(folder, 'pgbouncer.ini')]
  await writeFile(
    file,
    `[databases]
* = host=127.0.0.1 port=${url.port} user=${url.username}
log = host=127.0.0.1 port=${url.port} user=${url.username} dbname=${url.pathname.slice(1)}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ${port}
unix_socket_dir =
auth_type = any
pool_mode = transaction
${settings.join('\n')}
`,
  )
  const user = process.getuid?.() === 0 ? NOBODY : undefined
  const running = await startEngine(
    '/usr/sbin/pgbouncer',
    [file],
    (output) => output.includes('process up'),
    user,
  )
  return {
    url: Object.assign(url, { port }).href,
    async stop() {
      await running.end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}
