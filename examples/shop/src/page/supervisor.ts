import type { Guards } from '../guards.ts'
import type { Journey } from '../journey.ts'
import { type ToRole, tell } from '../role.ts'
import type { Command, Happening, ProcessView } from './state.ts'

/** The gateway's IPC client of the supervisor. Its state stays empty if there is no supervisor. */
export class Supervisor {
  run = ''
  processes: readonly ProcessView[] = []
  happenings: readonly Happening[] = []
  readonly #guards = new Map<string, Guards>()

  /** `listener` receives the call traces of the other processes. */
  constructor(listener: (journey: Journey) => void) {
    process.on('message', (message: ToRole) => {
      if (message.type === 'journey') listener(message.journey)
      if (message.type === 'guards') this.#guards.set(message.guards.name, message.guards)
      if (message.type !== 'processes') return
      this.run = message.run
      this.processes = message.processes
      this.happenings = message.happenings
    })
  }

  /** Governance statistics of the other running processes. */
  get guards(): readonly Guards[] {
    const running = this.processes.filter(({ state }) => state !== 'down' && state !== 'starting')
    return running.flatMap(({ name }) => this.#guards.get(name) ?? [])
  }

  /** Turns the reporting of the other processes on or off. */
  watched(watched: boolean): void {
    tell({ type: 'watched', watched })
  }

  command(command: Command): void {
    tell({ type: 'command', ...command })
  }
}

/** Returns a listener that forwards call traces to the gateway while the page has viewers. */
export function relayJourneys(): (journey: Journey) => void {
  let watched = false
  process.on('message', (message: ToRole) => {
    if (message.type === 'watched') watched = message.watched
  })
  return (journey) => {
    if (watched) tell({ type: 'journey', journey })
  }
}

/** Forwards changed governance statistics to the gateway while the page has viewers. */
export function relayGuards(read: () => Guards): void {
  let timer: NodeJS.Timeout | undefined
  let told = ''
  process.on('message', (message: ToRole) => {
    if (message.type !== 'watched') return
    clearInterval(timer)
    told = ''
    if (message.watched) timer = setInterval(look, LOOK_MS)
  })
  const look = (): void => {
    const guards = read()
    const now = JSON.stringify(guards)
    if (now !== told) tell({ type: 'guards', guards })
    told = now
  }
}

/** Poll interval for governance statistics, in ms. */
const LOOK_MS = 300
