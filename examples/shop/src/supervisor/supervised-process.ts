import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { ChildMessage, Ready, SupervisorMessage } from '../child/role.ts'
import type { ProcessState } from '../page/state.ts'
import type { CallTraceView } from '../telemetry/call-trace.ts'

export interface SupervisedOptions {
  /** Shown before each of its lines. */
  readonly name: string
  /** Path of the program, relative to `src/`. */
  readonly program: string
  /** Returns the arguments of the next start. `before` is the previous address, so that a server can keep its port. */
  readonly args: (before: Ready | undefined) => readonly string[]
  /** Further environment variables. Secrets go here: every user of the machine can read a process's arguments. */
  readonly env?: Readonly<Record<string, string>>
  readonly log: (name: string, line: string) => void
  /** Called each time the process becomes ready. */
  readonly onReady: (name: string, pid: number, ready: Ready) => void
  /** Called after an unexpected exit, before the restart. */
  readonly onDied: (death: Death) => void
  /** Called on every state change. */
  readonly changed: () => void
  /** Called for every IPC message other than `ready`. */
  readonly onMessage: (message: ChildMessage) => void
}

export interface Death {
  readonly name: string
  readonly pid: number
  readonly signal: NodeJS.Signals | null
  readonly exitCode: number | null
}

/**
 * A child process that is restarted whenever it exits, until it is drained or fails to start at all. It never outlives
 * this process, because it exits when its IPC channel closes (see child/role.ts).
 */
export class SupervisedProcess {
  /** Resolves when it is up for the first time; rejects when it cannot be started. */
  readonly up: Promise<Ready>
  readonly #options: SupervisedOptions
  #child: ChildProcess
  #state: ProcessState = 'starting'
  #ready: Ready | undefined
  #before: Ready | undefined
  #closing = false
  #failedStarts = 0
  /** Restart delay after the next exit, in ms. */
  #downMs = 0
  /** Timer of the pending restart or thaw. */
  #timer: NodeJS.Timeout | undefined
  #backMs: number | undefined
  #resolveUp: (ready: Ready) => void = () => undefined
  #rejectUp: (error: Error) => void = () => undefined

  constructor(options: SupervisedOptions) {
    this.#options = options
    this.up = new Promise((resolve, reject) => {
      this.#resolveUp = resolve
      this.#rejectUp = reject
    })
    this.up.catch(() => undefined)
    this.#child = this.#start()
  }

  get name(): string {
    return this.#options.name
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  get state(): ProcessState {
    return this.#state
  }

  /** Wall clock, ms, at which it thaws or is started again by itself. */
  get backMs(): number | undefined {
    return this.#backMs
  }

  /** The address that it reported; undefined while it is down. */
  get ready(): Ready | undefined {
    return this.#ready
  }

  /** With `downMs` it stays down that long before it is started again. */
  kill(signal: NodeJS.Signals, downMs: number = 0): void {
    this.#downMs = downMs
    this.#child.kill(signal)
  }

  /** Suspends the process with SIGSTOP. Its connections stay open but unresponsive. */
  freeze(forMs: number): void {
    if (this.#state !== 'up') return
    this.#child.kill('SIGSTOP')
    this.#setState('frozen', forMs, () => this.thaw())
  }

  thaw(): void {
    if (this.#state !== 'frozen') return
    this.#child.kill('SIGCONT')
    this.#setState('up')
  }

  /** Drains it and starts it again; at once if it is down. Resolves when it has ended. */
  async restart(timeoutMs: number): Promise<void> {
    if (this.#state === 'down') this.#startAgain()
    else if (this.#state === 'up' || this.#state === 'frozen') await this.#end(timeoutMs)
  }

  /** Drains the process for good, and kills it after `timeoutMs`. */
  async drain(timeoutMs: number): Promise<void> {
    this.#closing = true
    clearTimeout(this.#timer)
    await this.#end(timeoutMs)
  }

  send(message: SupervisorMessage): void {
    if (this.#child.connected) this.#child.send(message, () => undefined)
  }

  /** The calls that its present incarnation made for a request. */
  async traces(requestId: string): Promise<readonly CallTraceView[]> {
    const child = this.#child
    const answered = new Promise<readonly CallTraceView[]>((resolve) => {
      child.on('message', function listen(message: ChildMessage) {
        if (message.type !== 'traces' || message.requestId !== requestId) return
        child.off('message', listen)
        resolve(message.traces)
      })
    })
    this.send({ type: 'traces', requestId })
    return Promise.race([answered, sleep(ANSWER_MS_MAX, [], { ref: false })])
  }

  async #end(timeoutMs: number): Promise<void> {
    const child = this.#child
    if (child.exitCode !== null || child.signalCode !== null) return
    this.thaw()
    this.#setState('draining')
    const ended = new Promise((resolve) => child.once('close', resolve))
    this.send({ type: 'drain' })
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
    await ended
    clearTimeout(timer)
  }

  #start(): ChildProcess {
    const { name, program, args, env, log, onMessage } = this.#options
    const path = fileURLToPath(new URL(program, new URL('../', import.meta.url)))
    const child = spawn(
      process.execPath,
      [path, '--name', name, ...args(this.#before)],
      // Its own process group shields it from the terminal's Ctrl-C, except for a moment during the spawn.
      {
        stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
        detached: true,
        windowsHide: true,
        env: { ...process.env, ...env },
      },
    )
    for (const stream of [child.stdout, child.stderr]) {
      if (stream) createInterface({ input: stream }).on('line', (line) => log(name, line))
    }
    child.on('message', (message: ChildMessage) => {
      if (message.type === 'ready') this.#onReady(message.ready)
      else onMessage(message)
    })
    child.once('close', (exitCode, signal) => this.#onExit({ name, pid: child.pid ?? 0, exitCode, signal }))
    return child
  }

  #startAgain(): void {
    this.#child = this.#start()
    this.#setState('starting')
  }

  #onReady(ready: Ready): void {
    this.#ready = ready
    this.#before = ready
    if (this.#state === 'starting') this.#setState('up')
    this.#options.onReady(this.name, this.pid, ready)
    this.#resolveUp(ready)
  }

  #onExit(death: Death): void {
    const wasUp = this.#ready !== undefined
    const asked = this.#state === 'draining'
    // Ctrl-C arrived during the spawn, before the child left the terminal's process group.
    const interrupted = !wasUp && death.signal === 'SIGINT'
    // It has run before, so a dependency is probably down: keep retrying.
    const waits = !wasUp && this.#before !== undefined
    const downMs = asked || this.#closing ? 0 : waits ? RESTART_DELAY_MS : this.#downMs
    this.#ready = undefined
    this.#downMs = 0
    this.#setState('down', downMs, () => this.#startAgain())
    if (this.#closing) return
    if (!wasUp && !waits) this.#failedStarts++
    if (!asked && !interrupted) this.#options.onDied(death)
    if (this.#failedStarts >= FAILED_STARTS_MAX) {
      this.#closing = true
      this.#rejectUp(new Error(`${death.name} could not be started; see its output above`))
    } else if (downMs === 0) this.#startAgain()
  }

  /** Sets the state. With `forMs`, calls `end` after that time unless the state changes first. */
  #setState(state: ProcessState, forMs: number = 0, end: () => void = () => undefined): void {
    clearTimeout(this.#timer)
    this.#state = state
    this.#backMs = forMs > 0 ? Date.now() + forMs : undefined
    if (forMs > 0) this.#timer = setTimeout(end, forMs)
    this.#options.changed()
  }
}

/** Limit on consecutive failed starts. A program that was ready once is always restarted. */
const FAILED_STARTS_MAX = 3

/** Delay before such a program is restarted after a failed start, in ms. */
const RESTART_DELAY_MS = 500

/** Timeout for a call trace query, which a frozen process does not answer. */
const ANSWER_MS_MAX = 1_000
