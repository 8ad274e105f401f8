// Runs each service in two workers of node:cluster. The test's process is the primary.

import { execFile } from 'node:child_process'
import cluster, { type Worker } from 'node:cluster'
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { SERVICES } from './engines.ts'
import { WAIT_MS, waitFor } from './wait-for.ts'

/** A replica is one worker of each service. */
export const REPLICAS = [0, 1]

/** The bulk job can take several minutes on a busy machine. */
const SCRIPT_MS = 600_000

export class Deployment {
  /** The workers that ended without being told to, or that failed in their shutdown. */
  readonly crashes: string[] = []
  /** The time of `Date.now()` at which each worker has exited, by its process id. */
  readonly exitTimes = new Map<number, number>()
  readonly #envOf: (service: string) => NodeJS.ProcessEnv
  readonly #logFile: string
  readonly #replicas = REPLICAS.map(() => new Map<string, Worker>())
  /** Each live worker, with the signal that it has been sent. */
  readonly #signals = new Map<Worker, NodeJS.Signals | undefined>()
  #release: string

  constructor(release: string, envOf: (service: string) => NodeJS.ProcessEnv, logFile: string) {
    this.#release = release
    this.#envOf = envOf
    this.#logFile = logFile
  }

  /** Sets the release of the workers that start from now on. */
  use(release: string): void {
    this.#release = release
  }

  /** Starts a replica, and resolves when it is ready with the workers that it replaces, which are still running. */
  async start(replica: number, services: readonly string[] = SERVICES): Promise<Worker[]> {
    const workers = this.#replicas[replica]
    const replaced = services.flatMap((service) => workers.get(service) ?? [])
    await Promise.all(services.map(async (service) => workers.set(service, await this.#fork(service))))
    return replaced
  }

  workersOf(replica: number): Worker[] {
    return [...this.#replicas[replica].values()]
  }

  /** Runs a script with the code and the environment of a service, and returns its output. */
  async runScript(script: string, service: string, variables: NodeJS.ProcessEnv): Promise<string> {
    const args = [join(this.#release, '..', script), this.#release, service]
    const env = { ...this.#envOf(service), ...variables, IS_SCRIPT: '1' }
    return (await promisify(execFile)(process.execPath, args, { env, timeout: SCRIPT_MS })).stdout
  }

  /** Returns the `problems` of each worker of the orders service, by module. Only the hosted releases answer. */
  problems(): Promise<Record<string, string[]>[]> {
    const ask = async (worker: Worker) => {
      worker.send('problems')
      const [report] = await once(worker, 'message', { signal: AbortSignal.timeout(WAIT_MS) })
      this.log(`orders ${worker.id} has the problems ${JSON.stringify(report)}`)
      return report
    }
    return Promise.all(this.#replicas.map((workers) => ask(workers.get('orders'))))
  }

  /** Resolves when the workers have exited. */
  async signal(signal: NodeJS.Signals, workers = [...this.#signals.keys()]): Promise<void> {
    const isLive = (worker: Worker) => this.#signals.has(worker)
    for (const worker of workers.filter(isLive)) {
      this.#signals.set(worker, signal)
      worker.process.kill(signal)
    }
    await waitFor(`the exit of workers after ${signal}`, () => !workers.some(isLive))
  }

  close(): Promise<void> {
    return this.signal('SIGKILL')
  }

  log(line: string): void {
    appendFileSync(this.#logFile, `${new Date().toISOString().slice(11, 23)} ${line}\n`)
  }

  #fork(service: string): Promise<Worker> {
    const execArgv = ['--require', join(this.#release, '../telemetry.cjs')]
    cluster.setupPrimary({ exec: join(this.#release, service, 'main.js'), execArgv, args: [], silent: true })
    const worker = cluster.fork({ ...this.#envOf(service), NODE_ENV: 'production', NO_COLOR: '1' })
    const name = `${service} ${worker.id}`
    this.#signals.set(worker, undefined)

    // The primary may be passing a connection to a worker that has just been killed.
    worker.on('error', (error) => this.log(`${name}: ${error}`))
    return new Promise((resolve, reject) => {
      for (const input of [worker.process.stdout!, worker.process.stderr!])
        createInterface({ input }).on('line', (line) => {
          this.log(`${name}: ${line}`)
          if (line.includes(`${service} is ready`)) resolve(worker)
        })

      // After a shutdown without an error, Nest ends the process with the signal that it has received.
      worker.once('exit', (code, signal) => {
        const ending = `${name} ended with ${signal ?? code}`
        this.log(ending)
        this.exitTimes.set(worker.process.pid, Date.now())
        if (signal !== this.#signals.get(worker)) this.crashes.push(ending)
        this.#signals.delete(worker)
        reject(new Error(`${ending} before it was ready; see ${this.#logFile}`))
      })
    })
  }
}
