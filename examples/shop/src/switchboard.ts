import { type Command, type Happening, isGateway, objection, type ProcessView } from './page/state.ts'
import type { FromRole } from './role.ts'
import type { SupervisedProcess } from './supervised-process.ts'
import type { Terminal } from './terminal.ts'

/**
 * Runs in the supervisor, and relays commands, states and call traces between the gateway's page and the other
 * processes.
 */
export class Switchboard {
  readonly #run: string
  readonly #processes: readonly SupervisedProcess[]
  readonly #terminal: Terminal
  readonly #happenings: Happening[] = []
  /** The last seen state of each process. */
  readonly #states = new Map<string, string>()
  #watched = false

  constructor(run: string, processes: readonly SupervisedProcess[], terminal: Terminal) {
    this.#run = run
    this.#processes = processes
    this.#terminal = terminal
  }

  /** Records the state changes of the processes, and sends them to the gateway. */
  changed(): void {
    for (const { name, pid, state } of this.#processes) {
      if (this.#states.get(name) === state) continue
      this.#states.set(name, state)
      this.#happenings.unshift({ atMs: Date.now(), name, pid, state })
      if (isGateway(name) && state === 'down') this.#watched = false
    }
    this.#happenings.length = Math.min(this.#happenings.length, HAPPENINGS_MAX)
    this.#tellGateway()
  }

  /** Sends the current state to a process that has just started. */
  came(process: SupervisedProcess): void {
    process.send({ type: 'watched', watched: this.#watched })
    this.#tellGateway()
  }

  said(from: string, message: FromRole): void {
    if (message.type === 'journey' || message.type === 'guards') this.#gateway?.send(message)
    if (!isGateway(from)) return
    if (message.type === 'command') this.#carryOut(message)
    if (message.type !== 'watched') return
    this.#watched = message.watched
    for (const process of this.#processes) if (!isGateway(process.name)) process.send(message)
  }

  #carryOut({ action, name }: Command): void {
    const process = this.#processes.find((one) => one.name === name)
    if (!process || objection({ action, name }, process) !== undefined) return
    this.#terminal.warn(`from the web page: ${action} ${name} (pid ${process.pid})`)
    if (action === 'kill') process.kill('SIGKILL', isGateway(name) ? 0 : AWAY_MS)
    if (action === 'freeze') process.freeze(AWAY_MS)
    if (action === 'thaw') process.thaw()
    if (action === 'restart') void process.restart(DRAIN_MS_MAX)
  }

  #tellGateway(): void {
    const processes: ProcessView[] = this.#processes.map(({ name, pid, state, backMs }) => ({
      name,
      pid,
      state,
      ...(backMs !== undefined && { backMs }),
    }))
    this.#gateway?.send({ type: 'processes', run: this.#run, processes, happenings: this.#happenings })
  }

  get #gateway(): SupervisedProcess | undefined {
    return this.#processes.find(({ name }) => isGateway(name))
  }
}

/** Number of process events that the page shows. */
const HAPPENINGS_MAX = 30

/** Time for which the page keeps a process killed or frozen, in ms. It exceeds the session timeout. */
const AWAY_MS = 10_000

/** Drain timeout of a restart, in ms. */
const DRAIN_MS_MAX = 10_000
