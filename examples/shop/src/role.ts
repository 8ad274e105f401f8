import type { Provision } from 'fenbu/rpc'
import type { Guards } from './guards.ts'
import type { Journey } from './journey.ts'
import type { Command, Happening, ProcessView } from './page/state.ts'

/** The address that a child process reports when it is ready. */
export interface Ready {
  readonly url: string
}

export type FromRole =
  | { readonly type: 'ready'; readonly ready: Ready }
  | { readonly type: 'journeys'; readonly requestId: string; readonly journeys: readonly Journey[] }
  /** A finished call, sent while the page has viewers. */
  | { readonly type: 'journey'; readonly journey: Journey }
  /** Changed governance statistics, sent while the page has viewers. */
  | { readonly type: 'guards'; readonly guards: Guards }
  /** From the gateway: whether the page has viewers. */
  | { readonly type: 'watched'; readonly watched: boolean }
  /** From the gateway: a command of the page. */
  | ({ readonly type: 'command' } & Command)

export type ToRole =
  | { readonly type: 'drain' }
  | { readonly type: 'journeys'; readonly requestId: string }
  | { readonly type: 'watched'; readonly watched: boolean }
  /** To the gateway: a call of another process. */
  | { readonly type: 'journey'; readonly journey: Journey }
  /** To the gateway: the governance statistics of another process. */
  | { readonly type: 'guards'; readonly guards: Guards }
  /** To the gateway: all processes as they are now. */
  | {
      readonly type: 'processes'
      readonly run: string
      readonly processes: readonly ProcessView[]
      readonly happenings: readonly Happening[]
    }

/** A started child process, as `runRole` controls it. */
export interface Role {
  readonly ready: Ready
  /** Calls that this process made for a request, newest last. */
  journeys(requestId: string): readonly Journey[]
  /** Finishes the work in flight, then releases all resources. */
  drain(): Promise<void>
}

/**
 * Runs a role until the supervisor, Ctrl-C or SIGTERM requests a drain. If the supervisor dies, the IPC channel closes
 * and the process exits at once, so that no child outlives it.
 */
export async function play(start: () => Promise<Role>): Promise<void> {
  const supervised = process.send !== undefined
  // Until it is up there is nothing to drain.
  let requestDrain = (): void => process.exit(0)
  let role: Role | undefined
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => requestDrain())
  process.on('message', (message: ToRole) => {
    if (message.type === 'drain') requestDrain()
    if (message.type === 'journeys') tell({ ...message, journeys: role?.journeys(message.requestId) ?? [] })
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
  if (supervised) tell({ type: 'ready', ready: role.ready })
  else console.log(`ready at ${role.ready.url}`)

  await drainRequested
  await role.drain()
  process.exit(0)
}

/** Exit code after the supervisor has died. */
const DISCONNECTED = 1

/** Sends a message to the supervisor, if there is one. */
export function tell(message: FromRole): void {
  process.send?.(message, undefined, undefined, () => undefined)
}

/** The registered address of a provided service. */
export function urlOf({ registration }: Provision): string {
  return registration ? `rpc://${registration.instance.host}:${registration.instance.port}` : 'rpc://'
}
