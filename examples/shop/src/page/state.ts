import type { Stage } from '../domain/services.ts'
import type { Totals } from '../stores/snapshot.ts'
import type { CallTraceView } from '../telemetry/call-trace.ts'
import type { GovernanceStats } from '../telemetry/governance-stats.ts'

/** `down`: killed, and not started again yet. */
export type ProcessState = 'starting' | 'up' | 'frozen' | 'draining' | 'down'

/** The state of the page: the body of `GET /state`, and of each event of `GET /events`. */
export interface ShopState {
  readonly run: string
  /** CSRF token, sent with commands in the header `x-shop-token`. It changes when the gateway restarts. */
  readonly token: string
  readonly catalogue: readonly CatalogueItem[]
  /** Empty if the gateway has no supervisor. */
  readonly processes: readonly ProcessView[]
  /** The newest first. */
  readonly happenings: readonly ProcessEvent[]
  readonly registry: RegistryView
  /** The newest first. */
  readonly orders: readonly OrderView[]
  /** Read only while there are viewers. Undefined if the databases cannot be read. */
  readonly totals: Totals | undefined
  readonly governance: GovernanceView
  /** Governance statistics by process. Processes other than the gateway report only while there are viewers. */
  readonly guards: readonly GovernanceStats[]
  /** Attempts received, by process name. */
  readonly calls: Readonly<Record<string, CallCount>>
}

export interface CatalogueItem {
  readonly item: string
  readonly priceFen: number
}

/** A process as its supervisor sees it. */
export interface ProcessView {
  readonly name: string
  readonly pid: number
  readonly state: ProcessState
  /** Wall clock, ms, at which it thaws or is started again by itself. */
  readonly backMs?: number
}

/** A process changed its state. */
export interface ProcessEvent {
  /** Wall clock, ms. */
  readonly atMs: number
  readonly name: string
  readonly pid: number
  readonly state: ProcessState
}

export interface RegistryView {
  readonly url: string
  readonly state: string
  /** Warnings about the registry, for display. */
  readonly notes: readonly string[]
  readonly services: readonly ServiceView[]
}

/** A service as the gateway knows it from the registry. */
export interface ServiceView {
  readonly service: string
  /** `live`, `cached`, `kept`, or `none` while there is no list. */
  readonly source: string
  readonly revision: number
  readonly instances: readonly InstanceView[]
}

export interface InstanceView {
  readonly id: string
  readonly name: string
  readonly pid: string
  readonly address: string
  readonly version: string
  readonly state: string
}

/** A request of a customer, with its repeats after an unknown outcome, and the calls that were made for it. */
export interface OrderView {
  /** Unique among the orders shown: a request id may come again. */
  readonly number: number
  readonly requestId: string
  readonly item: string
  readonly quantity: number
  /** Wall clock, ms. */
  readonly startedMs: number
  /** Undefined while the request is in flight. */
  readonly totalMs: number | undefined
  /** `pending`, `unknown`, the status of the order, or the code of an error that has prevented it. */
  readonly result: string
  /** The code of the last error that left the outcome unknown. */
  readonly unknownCode: string | undefined
  /** Further requests with the same id after that outcome. */
  readonly repeats: number
  /** The stages that an asynchronous order has reached. */
  readonly stages: readonly Stage[] | undefined
  /** Traces of the finished calls, outermost first. */
  readonly journeys: readonly CallTraceView[]
  /** The number of earlier calls, whose traces were dropped. */
  readonly droppedCalls: number
}

export interface CallCount {
  readonly ok: number
  readonly failed: number
}

/** Governance decisions since the gateway started. Those of other processes count only while there are viewers. */
export interface GovernanceView {
  readonly avoided: readonly AvoidedView[]
  /** Attempts after the first one of a call. */
  readonly retried: number
  /** Calls that a rate limit refused. */
  readonly limited: number
  /** Calls answered by a fallback. */
  readonly degraded: number
}

/** An instance that a caller's recent calls skipped. */
export interface AvoidedView {
  readonly caller: string
  /** Name and process id. */
  readonly instance: string
  /** `suspected` (connection failure), `ejected` (outlier detection) or `breaker-open`. */
  readonly reason: string
  /** Wall clock of the last such call, ms. */
  readonly atMs: number
}

export type Action = 'kill' | 'freeze' | 'thaw' | 'restart'

/** A command from the page for one process. */
export interface Command {
  readonly action: Action
  readonly name: string
}

/** The process states in which each action is allowed. */
export const ALLOWED_STATES: Readonly<Record<Action, readonly ProcessState[]>> = {
  kill: ['up', 'frozen'],
  freeze: ['up'],
  thaw: ['frozen'],
  restart: ['up', 'frozen', 'down'],
}

/** Returns the reason why a command is not allowed now, or undefined. */
export function refusalReason(
  { action, name }: Command,
  { state }: Pick<ProcessView, 'state'>,
): string | undefined {
  if (action === 'freeze' && isGateway(name))
    return 'the gateway cannot be frozen, because it serves this page; kill it instead'
  if (!ALLOWED_STATES[action].includes(state))
    return `${name} is ${state}; ${action} requires it to be ${ALLOWED_STATES[action].join(' or ')}`
  return undefined
}

/** Whether the process of that name serves the page. */
export function isGateway(name: string): boolean {
  return name === 'gateway' || name === 'monolith'
}
