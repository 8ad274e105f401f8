import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort } from '../free-port.ts'
import { condaPrefix, defaultBuild, type EngineBuild } from './conda.ts'
import { engineFolder } from './engine-folder.ts'
import { type EngineProcess, startEngine } from './engine-process.ts'

const PROGRAM = '/usr/bin/redis-server'

/** Whether Debian's package `redis-server` is installed. */
export const realRedisInstalled: boolean = existsSync(PROGRAM)

export interface RealRedis {
  readonly port: number
  readonly url: string
  /** Ends the process; what it has not written yet is lost. */
  kill(): Promise<void>
  pid(): number
  /** Deletes the data of a server that was killed. */
  wipe(): Promise<void>
  start(): Promise<void>
  stop(): Promise<void>
}

/** A real Redis on a free port of the loopback, with a folder of its own and, by default, nothing written to it. */
export async function startRealRedis(
  settings: readonly string[] = [],
  build: EngineBuild = defaultBuild,
): Promise<RealRedis> {
  const program = build === 'conda' ? join(condaPrefix('valkey-server'), 'bin/valkey-server') : PROGRAM
  const folder = await engineFolder('redis')
  const port = await freePort()
  const args = ['--port', String(port), '--bind', '127.0.0.1', '--dir', folder, '--save', '', ...settings]
  const start = (): Promise<EngineProcess> =>
    startEngine(program, args, (output) => output.includes('Ready to accept connections'))
  let running = await start()
  return {
    port,
    url: `redis://127.0.0.1:${port}`,
    kill: () => running.end(),
    pid: () => running.pid,
    async wipe() {
      await rm(folder, { recursive: true })
      await mkdir(folder)
    },
    async start() {
      running = await start()
    },
    async stop() {
      await running.end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}
