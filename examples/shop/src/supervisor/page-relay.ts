import { setTimeout as sleep } from 'node:timers/promises'
import type { ChildMessage } from '../child/role.ts'
import type { Terminal } from '../cli/terminal.ts'
import { type Command, isGateway, type ProcessEvent, type ProcessView, refusalReason } from '../page/state.ts'
import type { Stores } from '../stores/stores.ts'
import type { SupervisedProcess } from './supervised-process.ts'

/**
 * Runs in the supervisor, and relays commands, states, totals and call traces between the gateway's page and the other
 * processes.
 */
export class PageRelay {
  readonly #run: string
  readonly #processes: readonly SupervisedProcess[]
  readonly #terminal: Terminal
  readonly #happenings: ProcessEvent[] = []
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
    this.#happenings.length = Math.min(this.#happenings.length, PROCESS_EVENTS_MAX)
    this.#sendState()
  }

  /** Sends the current state to a process that has just started. */
  onReady(process: SupervisedProcess): void {
    process.send({ type: 'watched', watched: this.#watched })
    this.#sendState()
  }

  onMessage(from: string, message: ChildMessage): void {
    if (message.type === 'trace' || message.type === 'guards') this.#gateway?.send(message)
    if (!isGateway(from)) return
    if (message.type === 'command') this.#execute(message)
    if (message.type !== 'watched') return
    this.#watched = message.watched
    for (const process of this.#processes) if (!isGateway(process.name)) process.send(message)
  }

  /** Polls the databases while the page has viewers. Like the audit, it does not depend on any service. */
  async relayTotals(stores: Pick<Stores, 'totals'>, isClosing: () => boolean): Promise<void> {
    while (!isClosing()) {
      if (this.#watched) {
        // The page says that the totals are unavailable, and the providers log the errors of their databases.
        const totals = await stores.totals().catch(() => undefined)
        this.#gateway?.send({ type: 'totals', totals })
      }
      await sleep(TOTALS_POLL_MS, undefined, { ref: false })
    }
  }

  #execute({ action, name }: Command): void {
    const process = this.#processes.find((one) => one.name === name)
    if (!process || refusalReason({ action, name }, process) !== undefined) return
    this.#terminal.warn(`from the web page: ${action} ${name} (pid ${process.pid})`)
    if (action === 'kill') process.kill('SIGKILL', isGateway(name) ? 0 : OUTAGE_MS)
    if (action === 'freeze') process.freeze(OUTAGE_MS)
    if (action === 'thaw') process.thaw()
    if (action === 'restart') void process.restart(DRAIN_MS_MAX)
  }

  #sendState(): void {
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

const TOTALS_POLL_MS = 1_000

/** Number of process events that the page shows. */
const PROCESS_EVENTS_MAX = 30

/** Time for which the page keeps a process killed or frozen, in ms. It exceeds the session timeout. */
const OUTAGE_MS = 10_000

/** Drain timeout of a restart, in ms. */
const DRAIN_MS_MAX = 10_000
