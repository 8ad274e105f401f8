import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../free-port.ts'
import { condaPrefix, defaultBuild, type EngineBuild } from './conda.ts'
import { engineFolder } from './engine-folder.ts'
import { type EngineProcess, startEngine } from './engine-process.ts'

/** True if the tests of MariaDB run on MySQL instead. */
export const isMySql: boolean = defaultBuild === 'conda'

export interface RealMariaDb {
  readonly url: string
  /** Kills it with -9 and starts it again. */
  restart(): Promise<void>
  kill(): Promise<void>
  start(): Promise<void>
  stop(): Promise<void>
}

/**
 * A real MariaDB on a free port of the loopback and a temporary folder; `root` has no password. The build `conda` is MySQL, by
 * default in the version of `conda-packages.js`.
 */
export async function startRealMariaDb(
  build: EngineBuild = defaultBuild,
  flags: readonly string[] = [],
  mysqlVersion?: string,
): Promise<RealMariaDb> {
  const mysqld = build === 'conda' ? join(condaPrefix('mysql-server', mysqlVersion), 'bin/mysqld') : undefined
  const program = mysqld ?? '/usr/sbin/mariadbd'
  if (!existsSync(program)) throw new Error('this needs the Debian package mariadb-server')
  const folder = await engineFolder('mariadb')
  const port = await freePort()
  const where = ['--no-defaults', `--datadir=${join(folder, 'data')}`, `--user=${userInfo().username}`]
  // A server that starts removes the temporary tables that it finds, also those of another one.
  where.push(`--tmpdir=${folder}`)
  // With its database `test`, MariaDB grants every account all privileges on the databases named `test_…`.
  const [installer, ...setup] = mysqld
    ? [mysqld, '--initialize-insecure']
    : ['/usr/bin/mariadb-install-db', '--auth-root-authentication-method=normal', '--skip-test-db']
  await promisify(execFile)(installer, [...where, ...setup])
  const network = [`--port=${port}`, '--bind-address=127.0.0.1', `--socket=${join(folder, 'socket')}`]
  // The DAL refuses a server in the local time of a machine outside UTC.
  network.push('--default-time-zone=+00:00')
  if (mysqld) network.push('--mysqlx=off')
  const isReady = (output: string): boolean => output.includes('ready for connections')
  const start = (): Promise<EngineProcess> => startEngine(program, [...where, ...network, ...flags], isReady)
  let running = await start()
  return {
    url: `mysql://root@127.0.0.1:${port}/mysql`,
    async restart() {
      await running.end()
      running = await start()
    },
    kill: () => running.end(),
    async start() {
      running = await start()
    },
    async stop() {
      await running.end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}
