import { execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../harness/ports.js'

const PROGRAM = '/usr/sbin/mariadbd'

/** Debian's MariaDB with the server's default settings, which fsync each commit. */
export async function startMariaDb() {
  if (!existsSync(PROGRAM)) throw new Error('this bench needs MariaDB: apt-get install mariadb-server')
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-mariadb-'))
  const port = await freePort()
  const where = [
    '--no-defaults',
    `--datadir=${folder}/data`,
    `--tmpdir=${folder}`,
    `--user=${userInfo().username}`,
  ]
  execFileSync('/usr/bin/mariadb-install-db', [...where, '--auth-root-authentication-method=normal'], {
    stdio: 'pipe',
  })

  // It must not outlive a bench that is killed.
  const network = [`--port=${port}`, '--bind-address=127.0.0.1', `--socket=${folder}/socket`]
  const server = spawn('/usr/bin/setpriv', ['--pdeathsig', 'KILL', PROGRAM, ...where, ...network], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  await new Promise((resolve, reject) => {
    server.stderr.on('data', (text) => String(text).includes('ready for connections') && resolve())
    server.once('exit', () => reject(new Error('MariaDB did not start')))
  })
  return {
    urlOf: (database) => `mysql://root@127.0.0.1:${port}/${database}`,
    async stop() {
      const exited = new Promise((resolve) => server.once('exit', resolve))
      server.kill('SIGKILL')
      await exited
      await rm(folder, { recursive: true, force: true })
    },
  }
}
