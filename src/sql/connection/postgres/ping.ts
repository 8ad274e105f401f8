import { connect } from 'node:net'
import { abortable } from '../../../platform/base/index.ts'
import { loadPg } from '../drivers.ts'
import { parsePostgresUrl } from './url.ts'

/** The message `SSLRequest`: its length and its code. */
const SSL_REQUEST = Uint8Array.of(0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f)

/**
 * Resolves when the server has answered a new connection or closed it. Rejects with the socket's error, after `timeoutMs`, or
 * when `signal` aborts.
 *
 * PostgreSQL and its poolers answer an `SSLRequest` before any login. A login could wait although the server is healthy: PgBouncer
 * with `auth_user` needs a free server connection to look up the password.
 */
export async function pingPostgres(url: string, timeoutMs: number, signal?: AbortSignal): Promise<void> {
  // The driver applies its defaults and the environment variables.
  const pg = await loadPg()
  const { host, port } = new pg.Client(parsePostgresUrl(url).config)
  const socket = connect(host.startsWith('/') ? { path: `${host}/.s.PGSQL.${port}` } : { host, port })

  const answered = new Promise((resolve, reject) => {
    socket.on('data', resolve).on('end', resolve).on('error', reject)
    socket.setTimeout(timeoutMs, () => reject(new Error(`no answer within ${timeoutMs} ms`)))
    socket.write(SSL_REQUEST)
  })
  await abortable(answered, signal).finally(() => socket.destroy())
}
