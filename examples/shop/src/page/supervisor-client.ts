import { type SupervisorMessage, sendToSupervisor } from '../child/role.ts'
import type { Totals } from '../stores/snapshot.ts'
import type { CallTraceView } from '../telemetry/call-trace.ts'
import type { GovernanceStats } from '../telemetry/governance-stats.ts'
import type { Command, ProcessEvent, ProcessView } from './state.ts'

/** The gateway's IPC client of the supervisor. Its state stays empty if there is no supervisor. */
export class SupervisorClient {
  run = ''
  processes: readonly ProcessView[] = []
  happenings: readonly ProcessEvent[] = []
  totals: Totals | undefined
  readonly #guards = new Map<string, GovernanceStats>()

  /** `listener` receives the call traces of the other processes. */
  constructor(listener: (trace: CallTraceView) => void) {
    process.on('message', (message: SupervisorMessage) => {
      if (message.type === 'trace') listener(message.trace)
      if (message.type === 'guards') this.#guards.set(message.guards.name, message.guards)
      if (message.type === 'totals') this.totals = message.totals
      if (message.type !== 'processes') return
      this.run = message.run
      this.processes = message.processes
      this.happenings = message.happenings
    })
  }

  /** Governance statistics of the other running processes. */
  get guards(): readonly GovernanceStats[] {
    const running = this.processes.filter(({ state }) => state !== 'down' && state !== 'starting')
    return running.flatMap(({ name }) => this.#guards.get(name) ?? [])
  }

  /** Turns the reporting of the other processes on or off. */
  watched(watched: boolean): void {
    // The next viewer must not see the totals of an earlier time.
    this.totals = undefined
    sendToSupervisor({ type: 'watched', watched })
  }

  command(command: Command): void {
    sendToSupervisor({ type: 'command', ...command })
  }
}

/** Returns a listener that forwards call traces to the gateway while the page has viewers. */
export function relayTraces(): (trace: CallTraceView) => void {
  let watched = false
  process.on('message', (message: SupervisorMessage) => {
    if (message.type === 'watched') watched = message.watched
  })
  return (trace) => {
    if (watched) sendToSupervisor({ type: 'trace', trace })
  }
}

/** Forwards changed governance statistics to the gateway while the page has viewers. */
export function relayGovernanceStats(read: () => GovernanceStats): void {
  let timer: NodeJS.Timeout | undefined
  let sent = ''
  process.on('message', (message: SupervisorMessage) => {
    if (message.type !== 'watched') return
    clearInterval(timer)
    sent = ''
    if (message.watched) timer = setInterval(poll, POLL_MS)
  })
  const poll = (): void => {
    const guards = read()
    const now = JSON.stringify(guards)
    if (now !== sent) sendToSupervisor({ type: 'guards', guards })
    sent = now
  }
}

/** Poll interval for governance statistics, in ms. */
const POLL_MS = 300
