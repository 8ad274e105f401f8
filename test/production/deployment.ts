// Runs each service in two workers of node:cluster. The test's process is the primary.
import cluster, { type Worker } from 'node:cluster'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { SERVICES } from './engines.ts'
import { waitFor } from './wait-for.ts'

/** A replica is one worker of each service. */
export const REPLICAS = [0, 1]

export class Deployment {
  /** The workers that ended without being told to, or that failed in their shutdown. */
  readonly crashes: string[] = []
  readonly #env: NodeJS.ProcessEnv
  readonly #logFile: string
  readonly #replicas: Worker[][] = []
  /** Each live worker, with the signal that it has been sent. */
  readonly #signals = new Map<Worker, NodeJS.Signals | undefined>()
  #release: string

  constructor(release: string, env: NodeJS.ProcessEnv, logFile: string) {
    this.#release = release
    this.#env = env
    this.#logFile = logFile
  }

  /** Sets the release of the workers that start from now on. */
  use(release: string): void {
    this.#release = release
  }

  /** Starts a replica, and resolves when it is ready with the workers that it replaces, which are still running. */
  async start(replica: number): Promise<Worker[]> {
    const replaced = this.workersOf(replica)
    this.#replicas[replica] = await Promise.all(SERVICES.map((service) => this.#fork(service)))
    return replaced
  }

  workersOf(replica: number): Worker[] {
    return this.#replicas[replica] ?? []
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
    const worker = cluster.fork({ ...this.#env, NODE_ENV: 'production', NO_COLOR: '1' })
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
        if (signal !== this.#signals.get(worker)) this.crashes.push(ending)
        this.#signals.delete(worker)
        reject(new Error(`${ending} before it was ready; see ${this.#logFile}`))
      })
    })
  }
}
