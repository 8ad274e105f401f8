import type { ServiceRegistration } from 'fenbu/rpc'
import type { Command, ProcessEvent, ProcessView } from '../page/state.ts'
import type { Totals } from '../stores/snapshot.ts'
import type { CallTraceView } from '../telemetry/call-trace.ts'
import type { GovernanceStats } from '../telemetry/governance-stats.ts'

/** The address that a child process reports when it is ready. */
export interface Ready {
  readonly url: string
}

export type ChildMessage =
  | { readonly type: 'ready'; readonly ready: Ready }
  | { readonly type: 'traces'; readonly requestId: string; readonly traces: readonly CallTraceView[] }
  /** A finished call, sent while the page has viewers. */
  | { readonly type: 'trace'; readonly trace: CallTraceView }
  /** Changed governance statistics, sent while the page has viewers. */
  | { readonly type: 'guards'; readonly guards: GovernanceStats }
  /** From the gateway: whether the page has viewers. */
  | { readonly type: 'watched'; readonly watched: boolean }
  /** From the gateway: a command of the page. */
  | ({ readonly type: 'command' } & Command)

export type SupervisorMessage =
  | { readonly type: 'drain' }
  | { readonly type: 'traces'; readonly requestId: string }
  | { readonly type: 'watched'; readonly watched: boolean }
  /** To the gateway: a call of another process. */
  | { readonly type: 'trace'; readonly trace: CallTraceView }
  /** To the gateway: the governance statistics of another process. */
  | { readonly type: 'guards'; readonly guards: GovernanceStats }
  /** To the gateway: the totals of the databases, or undefined if they cannot be read. */
  | { readonly type: 'totals'; readonly totals: Totals | undefined }
  /** To the gateway: all processes as they are now. */
  | {
      readonly type: 'processes'
      readonly run: string
      readonly processes: readonly ProcessView[]
      readonly happenings: readonly ProcessEvent[]
    }

/** A started child process, as `runRole` controls it. */
export interface Role {
  readonly ready: Ready
  /** Calls that this process made for a request, newest last. */
  traces(requestId: string): readonly CallTraceView[]
  /** Finishes the work in flight, then releases all resources. */
  drain(): Promise<void>
}

/**
 * Runs a role until the supervisor, Ctrl-C or SIGTERM requests a drain. If the supervisor dies, the IPC channel closes
 * and the process exits at once, so that no child outlives it.
 */
export async function runRole(start: () => Promise<Role>): Promise<void> {
  const supervised = process.send !== undefined
  // Until it is up there is nothing to drain.
  let requestDrain = (): void => process.exit(0)
  let role: Role | undefined
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => requestDrain())
  process.on('message', (message: SupervisorMessage) => {
    if (message.type === 'drain') requestDrain()
    if (message.type === 'traces')
      sendToSupervisor({ ...message, traces: role?.traces(message.requestId) ?? [] })
  })
  process.on('disconnect', () => process.exit(DISCONNECTED))
  if (supervised && !process.connected) process.exit(DISCONNECTED)

  role = await start().catch((error: unknown) => {
    console.error(error instanceof Error ? error.message : error)
    process.exit(1)
  })
  const drainRequested = new Promise<void>((resolve) => {
    requestDrain = resolve
  })
  if (supervised) sendToSupervisor({ type: 'ready', ready: role.ready })
  else console.log(`ready at ${role.ready.url}`)

  await drainRequested
  await role.drain()
  process.exit(0)
}

/** Exit code after the supervisor has died. */
const DISCONNECTED = 1

/** Sends a message to the supervisor, if there is one. */
export function sendToSupervisor(message: ChildMessage): void {
  process.send?.(message, undefined, undefined, () => undefined)
}

/** The registered address of a provided service. */
export function urlOf({ registration }: ServiceRegistration): string {
  return registration ? `rpc://${registration.instance.host}:${registration.instance.port}` : 'rpc://'
}
