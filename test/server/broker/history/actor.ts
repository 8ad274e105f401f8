import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { FaultProxy } from '../../../../src/testing/index.ts'

/** A program that reaches the broker through its own proxies, with the faults of its process and its connection. */
export class Actor {
  /** The name of the current process. */
  name = ''
  /** Resolves with the exit code of the current process, or null if it was killed. */
  exited: Promise<number | null>
  /** The output of the current process. */
  output = ''
  readonly #setup
  #child: ChildProcess
  #starts = 0
  /** The client connects to `#front`, which forwards to `#back`. */
  #front: FaultProxy
  #back: FaultProxy

  /** `argsOf(name, url)` gives the arguments of `node`, and `record(type, name)` writes to the history. */
  static async open(setup: { label: string; brokerPort: number; argsOf; record }): Promise<Actor> {
    const actor = new Actor(setup)
    actor.#back = await FaultProxy.open({ host: '127.0.0.1', port: setup.brokerPort })
    actor.#front = await FaultProxy.open(actor.#back.address)
    return actor
  }

  private constructor(setup) {
    this.#setup = setup
  }

  get isConnected(): boolean {
    return this.#front.connections > 0
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  start(): void {
    this.name = `${this.#setup.label}.${++this.#starts}`
    const args = this.#setup.argsOf(this.name, `amqp://127.0.0.1:${this.#front.address.port}?heartbeat=1`)
    this.#child = spawn('/usr/bin/setpriv', ['--pdeathsig', 'KILL', process.execPath, ...args])
    this.output = ''
    this.#child.stdin!.on('error', () => {})
    for (const stream of [this.#child.stdout!, this.#child.stderr!])
      stream.on('data', (chunk) => {
        this.output += chunk
      })
    this.exited = once(this.#child, 'close').then(([code]) => code)
  }

  command(line: string): void {
    this.#child.stdin!.write(`${line}\n`)
  }

  async kill(): Promise<void> {
    this.#child?.kill('SIGKILL')
    await this.exited
  }

  /** Stops the process. */
  async stall(ms: number): Promise<void> {
    this.#setup.record('stall', this.name)
    this.#child.kill('SIGSTOP')
    await delay(ms)
    this.#child.kill('SIGCONT')
  }

  /** Forwards nothing in either direction. */
  async partition(ms: number): Promise<void> {
    this.#front.pause()
    await delay(ms)
    this.#front.resume()
  }

  /** Resets the connection while confirms and acknowledgements are on their way. */
  async reset(): Promise<void> {
    this.#front.delay(150)
    await delay(500)
    await this.#cut()
    this.#front.delay(0)
  }

  /** Resets the client's side of the connection. The broker gets its last bytes after those of the next connection. */
  async deliverLate(): Promise<void> {
    const old = this.#back
    this.#back = await FaultProxy.open(old.target)
    old.pause()
    await delay(450)
    this.#front.target = this.#back.address
    await this.#cut()
    await delay(900)
    old.resume()
    await delay(200)
    await old.close()
  }

  async close(): Promise<void> {
    await this.kill()
    await Promise.all([this.#front.close(), this.#back.close()])
  }

  #cut(): Promise<void> {
    this.#setup.record('cut', this.name)
    return this.#front.dropConnections()
  }
}
