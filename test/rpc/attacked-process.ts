import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import type { RpcServerOptions } from '../../src/rpc/index.ts'

const MIB = 1024 * 1024

/** The report of a process about itself. */
export interface Report {
  readonly rss: number
  /** Heap in use and what lies beside it, bytes. */
  readonly held: number
  /** Of a server. */
  readonly inFlight: number
  /** Large answers that a server gave. */
  readonly served: number
  /** Of a client: how its calls ended. */
  readonly outcomes: readonly string[]
}

/** A server or client in its own process, so that the measured memory is only its own. */
export class AttackedProcess {
  readonly port: number
  readonly httpPort: number
  readonly #child: ChildProcess
  #lastId = 0

  private constructor(child: ChildProcess, { port, httpPort }: { port: number; httpPort: number }) {
    this.#child = child
    this.port = port
    this.httpPort = httpPort
  }

  static server(options: RpcServerOptions = {}): Promise<AttackedProcess> {
    return AttackedProcess.#start(['server', JSON.stringify(options)])
  }

  static client(): Promise<AttackedProcess> {
    return AttackedProcess.#start(['client'])
  }

  static async #start(args: readonly string[]): Promise<AttackedProcess> {
    const execArgv = ['--expose-gc']
    const child = fork(new URL('./attacked-process.mjs', import.meta.url), args, { execArgv })
    child.setMaxListeners(0)
    const [ports] = (await once(child, 'message')) as [{ port: number; httpPort: number }]
    return new AttackedProcess(child, ports)
  }

  get address(): { readonly host: string; readonly port: number } {
    return { host: '127.0.0.1', port: this.port }
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }

  /** `gc`: what is left when all garbage is gone; else as it is. */
  report(gc = true): Promise<Report> {
    return this.#ask('memory', { gc }) as Promise<Report>
  }

  /** Once it has stopped changing. */
  async settled(): Promise<Report> {
    for (let before = await this.report(); ; ) {
      const report = await this.report()
      if (Math.abs(report.held - before.held) < MIB && report.inFlight === before.inFlight) return report
      before = report
    }
  }

  /** Lets a client call the server at a port so often; `read`: it reads one message of each stream and then none. */
  async call(port: number, calls: number, read = false): Promise<void> {
    await this.#ask('call', { port, calls, read })
  }

  /** Lets a client call `echo` at a port without a pause, until it is asked how that went. */
  async beHonest(port: number): Promise<void> {
    await this.#ask('beHonest', { port })
  }

  /** How long the slowest of its calls took, ms, or why one failed. */
  experience(): Promise<number | string> {
    return this.#ask('experience', {}) as Promise<number | string>
  }

  async #ask(question: string, more: object): Promise<unknown> {
    const id = ++this.#lastId
    this.#child.send({ id, question, ...more })
    for (;;) {
      const [message] = (await once(this.#child, 'message')) as [{ id: number; report: unknown }]
      if (message.id === id) return message.report
    }
  }
}
