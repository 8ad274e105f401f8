import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../free-port.ts'
import { type EngineProcess, startEngine } from './engine-process.ts'

/** With the path of a `mysqld` in `FENBU_MYSQLD` the same tests run on MySQL, of which Debian has no package. */
export const MYSQLD: string | undefined = process.env['FENBU_MYSQLD']
const PROGRAM = MYSQLD ?? '/usr/sbin/mariadbd'

export interface RealMariaDb {
  readonly url: string
  /** Kills it with -9 and starts it again. */
  restart(): Promise<void>
  stop(): Promise<void>
}

/** A real MariaDB on a free port of the loopback and a temporary folder; `root` has no password. */
export async function startRealMariaDb(): Promise<RealMariaDb> {
  if (!existsSync(PROGRAM)) throw new Error('this needs the Debian package mariadb-server')
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-mariadb-'))
  const port = await freePort()
  const where = ['--no-defaults', `--datadir=${join(folder, 'data')}`, `--user=${userInfo().username}`]
  // A server that starts removes the temporary tables that it finds, also those of another one.
  where.push(`--tmpdir=${folder}`)
  const [installer, withoutPassword] = MYSQLD
    ? [MYSQLD, '--initialize-insecure']
    : ['/usr/bin/mariadb-install-db', '--auth-root-authentication-method=normal']
  // Its words are in the error if it fails.
  execFileSync(installer, [...where, withoutPassword], { stdio: 'pipe' })
  const network = [`--port=${port}`, '--bind-address=127.0.0.1', `--socket=${join(folder, 'socket')}`]
  if (MYSQLD) network.push('--mysqlx=off')
  const isReady = (output: string): boolean => output.includes('ready for connections')
  const start = (): Promise<EngineProcess> => startEngine(PROGRAM, [...where, ...network], isReady)
  let running = await start()
  return {
    url: `mysql://root@127.0.0.1:${port}/mysql`,
    async restart() {
      await running.end()
      running = await start()
    },
    async stop() {
      await running.end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}
