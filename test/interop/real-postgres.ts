import { execFile, execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { chown, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../free-port.ts'
import { engineFolder } from './engine-folder.ts'
import { type EngineProcess, startEngine } from './engine-process.ts'

const VERSIONS = '/usr/lib/postgresql'
const FOLDER = existsSync(VERSIONS) ? join(VERSIONS, readdirSync(VERSIONS).sort().at(-1) ?? '', 'bin') : ''

/** Until what is left of a killed server has ended, the next one does not start. */
const RESTARTS_MAX = 30

const INITDB = ['--username', 'postgres', '--auth', 'trust', '--no-sync', '--locale', 'C.UTF-8']

export interface RealPostgres {
  readonly url: string
  /** Kills it with -9 and starts it again. */
  restart(): Promise<void>
  kill(): Promise<void>
  start(): Promise<void>
  /** Replaces the data of a killed server with that of a new cluster. */
  wipe(): Promise<void>
  /** The ids of the server's processes: the main one, and one for each connection and background task. */
  pids(): number[]
  /** Shuts it down, moves its data to a new cluster with `pg_upgrade`, and starts that on the same port. */
  upgrade(): Promise<void>
  stop(): Promise<void>
}

/** A real PostgreSQL on a free port of the loopback and a temporary folder. It refuses to run as root. */
export function startRealPostgres(settings: readonly string[] = []): Promise<RealPostgres> {
  return startFrom('initdb', INITDB, settings)
}

/** A streaming replica of a running server. It needs the limits of the primary, such as `max_prepared_transactions`. */
export function startRealPostgresReplica(
  { url }: RealPostgres,
  settings: readonly string[] = [],
): Promise<RealPostgres> {
  const backup = ['--dbname', url, '--write-recovery-conf', '--checkpoint', 'fast', '--no-sync']
  return startFrom('pg_basebackup', backup, settings)
}

/** Starts a server on a data directory that `program` has filled. */
async function startFrom(
  program: string,
  programArgs: readonly string[],
  settings: readonly string[],
): Promise<RealPostgres> {
  const folder = await engineFolder('postgres')
  const port = await freePort()
  const user = process.getuid?.() === 0 ? systemUser() : undefined
  if (user) await chown(folder, user.uid, user.gid)
  const run = (tool: string, ...toolArgs: string[]) =>
    promisify(execFile)(join(FOLDER, tool), toolArgs, { ...user, cwd: folder })
  await run(program, '--pgdata', folder, ...programArgs)
  const args = ['-D', folder, '-p', String(port), '-h', '127.0.0.1', '-k', folder]
  // A killed server leaves its shared memory segments behind. As files, they are removed with its directory.
  args.push('-c', 'dynamic_shared_memory_type=mmap')
  args.push(...settings.flatMap((setting) => ['-c', setting]))
  const isReady = (output: string): boolean =>
    /database system is ready to accept (?:read.only )?connections/.test(output)
  const start = (): Promise<EngineProcess> => startEngine(join(FOLDER, 'postgres'), args, isReady, user)
  let running = await start()
  const startAgain = async (): Promise<void> => {
    for (let attempt = 1; ; attempt++) {
      try {
        running = await start()
        return
      } catch (error) {
        if (attempt === RESTARTS_MAX) throw error
        await new Promise((resolve) => setTimeout(resolve, 1_000))
      }
    }
  }
  return {
    url: `postgres://postgres@127.0.0.1:${port}/postgres`,
    restart: () => running.end().then(startAgain),
    kill: () => running.end(),
    start: startAgain,
    async wipe() {
      for (const name of readdirSync(folder)) await rm(join(folder, name), { recursive: true })
      await run('initdb', '--pgdata', folder, ...INITDB)
    },
    pids() {
      const children = readFileSync(`/proc/${running.pid}/task/${running.pid}/children`, 'utf8')
      return [running.pid, ...(children.match(/\d+/g) ?? []).map(Number)]
    },
    async upgrade() {
      const next = await engineFolder('postgres')
      if (user) await chown(next, user.uid, user.gid)
      await run('pg_ctl', '--pgdata', folder, '--mode', 'fast', 'stop')
      await run('initdb', '--pgdata', next, ...INITDB)
      const clusters = ['-b', FOLDER, '-B', FOLDER, '-d', folder, '-D', next]
      await run('pg_upgrade', ...clusters, '--username', 'postgres', '--link', '--no-sync')
      await rm(folder, { recursive: true })
      await rename(next, folder)
      await startAgain()
    },
    async stop() {
      await running.end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** The one that the package makes. */
function systemUser(): { readonly uid: number; readonly gid: number } {
  const id = (flag: string): number => Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }))
  return { uid: id('-u'), gid: id('-g') }
}
