import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Journey } from './journey.ts'
import type { FromRole, Ready, ToRole } from './role.ts'

export interface SupervisedOptions {
  /** Shown before each of its lines. */
  readonly name: string
  /** File name of the program, beside this one. */
  readonly program: string
  /** Of the next start; what it said when it was up before lets a server keep its port. */
  readonly args: (before: Ready | undefined) => readonly string[]
  /** Further environment variables. Secrets go here: every user of the machine can read a process's arguments. */
  readonly env?: Readonly<Record<string, string>>
  readonly log: (name: string, line: string) => void
  /** Told each time it is up. */
  readonly came: (name: string, pid: number, ready: Ready) => void
  /** Told when it ended without being asked to, before it is started again. */
  readonly died: (death: Death) => void
  /** Told of every change of its state. */
  readonly changed: () => void
  /** Told of everything it says beside that it is up. */
  readonly said: (message: FromRole) => void
}

export interface Death {
  readonly name: string
  readonly pid: number
  readonly signal: NodeJS.Signals | null
  readonly exitCode: number | null
}

/** `down`: killed, and not started again yet. */
export type ProcessState = 'starting' | 'up' | 'frozen' | 'draining' | 'down'

/**
 * A program that is started again whenever it dies, until it is drained or cannot be started at all. It never
 * outlives this process: its IPC channel closes with us, and it ends with the channel (see role.ts).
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
  /** How long it stays down when it dies next. */
  #downMs = 0
  /** Until it starts again or thaws. */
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

  /** What it said when it came up; undefined while it is down. */
  get ready(): Ready | undefined {
    return this.#ready
  }

  /** With `downMs` it stays down that long before it is started again. */
  kill(signal: NodeJS.Signals, downMs: number = 0): void {
    this.#downMs = downMs
    this.#child.kill(signal)
  }

  /** Stops it in the middle of whatever it does (SIGSTOP): its connections stay open and nobody answers. */
  freeze(forMs: number): void {
    if (this.#state !== 'up') return
    this.#child.kill('SIGSTOP')
    this.#become('frozen', forMs, () => this.thaw())
  }

  thaw(): void {
    if (this.#state !== 'frozen') return
    this.#child.kill('SIGCONT')
    this.#become('up')
  }

  /** Drains it and starts it again; at once if it is down. Resolves when it has ended. */
  async restart(timeoutMs: number): Promise<void> {
    if (this.#state === 'down') this.#startAgain()
    else if (this.#state === 'up' || this.#state === 'frozen') await this.#end(timeoutMs)
  }

  /** Lets it finish what it has; kills it if that takes longer than `timeoutMs`. */
  async drain(timeoutMs: number): Promise<void> {
    this.#closing = true
    clearTimeout(this.#timer)
    await this.#end(timeoutMs)
  }

  send(message: ToRole): void {
    if (this.#child.connected) this.#child.send(message, () => undefined)
  }

  /** The calls that its present incarnation made for a request. */
  async journeys(requestId: string): Promise<readonly Journey[]> {
    const child = this.#child
    const answered = new Promise<readonly Journey[]>((resolve) => {
      child.on('message', function listen(message: FromRole) {
        if (message.type !== 'journeys' || message.requestId !== requestId) return
        child.off('message', listen)
        resolve(message.journeys)
      })
    })
    this.send({ type: 'journeys', requestId })
    return Promise.race([answered, pause(ANSWER_MS_MAX, [], { ref: false })])
  }

  async #end(timeoutMs: number): Promise<void> {
    const child = this.#child
    if (child.exitCode !== null || child.signalCode !== null) return
    this.thaw()
    this.#become('draining')
    const ended = new Promise((resolve) => child.once('close', resolve))
    this.send({ type: 'drain' })
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
    await ended
    clearTimeout(timer)
  }

  #start(): ChildProcess {
    const { name, program, args, env, log, said } = this.#options
    const path = fileURLToPath(new URL(program, import.meta.url))
    const child = spawn(
      process.execPath,
      [path, '--name', name, ...args(this.#before)],
      // Out of reach of the terminal's Ctrl-C, which would end those that are still starting; but for a moment.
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
    child.on('message', (message: FromRole) => {
      if (message.type === 'ready') this.#came(message.ready)
      else said(message)
    })
    child.once('close', (exitCode, signal) => this.#went({ name, pid: child.pid ?? 0, exitCode, signal }))
    return child
  }

  #startAgain(): void {
    this.#child = this.#start()
    this.#become('starting')
  }

  #came(ready: Ready): void {
    this.#ready = ready
    this.#before = ready
    if (this.#state === 'starting') this.#become('up')
    this.#options.came(this.name, this.pid, ready)
    this.#resolveUp(ready)
  }

  #went(death: Death): void {
    const wasUp = this.#ready !== undefined
    const asked = this.#state === 'draining'
    // Ctrl-C reached it on its way out of the terminal's group, before it was a program of its own.
    const interrupted = !wasUp && death.signal === 'SIGINT'
    // It has worked, so it will again: whatever it needs to start is away.
    const waits = !wasUp && this.#before !== undefined
    const downMs = asked || this.#closing ? 0 : waits ? AGAIN_MS : this.#downMs
    this.#ready = undefined
    this.#downMs = 0
    this.#become('down', downMs, () => this.#startAgain())
    if (this.#closing) return
    if (!wasUp && !waits) this.#failedStarts++
    if (!asked && !interrupted) this.#options.died(death)
    if (this.#failedStarts >= FAILED_STARTS_MAX) {
      this.#closing = true
      this.#rejectUp(new Error(`${death.name} could not be started; its last lines above say why`))
    } else if (downMs === 0) this.#startAgain()
  }

  /** With `forMs` the state ends by itself, unless another one came before. */
  #become(state: ProcessState, forMs: number = 0, end: () => void = () => undefined): void {
    clearTimeout(this.#timer)
    this.#state = state
    this.#backMs = forMs > 0 ? Date.now() + forMs : undefined
    if (forMs > 0) this.#timer = setTimeout(end, forMs)
    this.#options.changed()
  }
}

/** In a row; a program that was up once is always started again. */
const FAILED_STARTS_MAX = 3

/** Before such a program is started again that could not start. */
const AGAIN_MS = 500

/** Of a process that was asked for its journeys; a frozen one has none to tell. */
const ANSWER_MS_MAX = 1_000
