import type { CoordinationClient } from '../../coordination/internal.ts'
import type { LimitStore, RuleSource } from '../../governance/index.ts'
import type { MqClientStatus } from '../../mq/index.ts'
import { describeProblem } from '../../platform/base/index.ts'
import type { RegistryStatus } from '../../registry/index.ts'
import type { MethodGovernance, ProvidedMethodStatus } from '../../rpc/index.ts'

/** Snapshot of an application's state and of its engines. */
export interface AppStatus {
  readonly name: string | undefined
  /** Undefined if the application has no coordination engine. */
  readonly coordination:
    | { readonly url: string; readonly state: 'connected' | 'suspended' | 'down' }
    | undefined
  readonly registry: RegistryStatus
  /** State of the message client; undefined if the application has no broker. */
  readonly mq: MqClientStatus | undefined
  /** The RPC server; undefined before the first `provide`. */
  readonly provider:
    | {
        readonly address: string
        /** Address of the HTTP-JSON endpoint, if there is one. */
        readonly http: string | undefined
        readonly inFlight: number
      }
    | undefined
  readonly governance: {
    /** Rules in force; undefined if there is no rule source or it has not delivered any yet. */
    readonly rules: { readonly source: string; readonly version: number } | undefined
    /**
     * Methods that this application has called: circuit breakers, avoided instances, retry budgets and bulkhead
     * permits.
     */
    readonly called: readonly MethodGovernance[]
    /** Methods of this application that have been called. */
    readonly provided: readonly ProvidedMethodStatus[]
  }
  /** Human-readable problems, such as `registry: starting on the cached list`. Empty if there are none. */
  readonly notes: readonly string[]
}

export function coordinationStatus(url: string, client: CoordinationClient): AppStatus['coordination'] {
  const { state } = client
  return { url, state: state === 'connected' || state === 'suspended' ? state : 'down' }
}

/** Describes each problem of the coordination engine and the registry in one line. */
export function notesOn(
  coordination: AppStatus['coordination'],
  registry: RegistryStatus,
): readonly string[] {
  const notes: string[] = []
  if (coordination !== undefined && coordination.state !== 'connected')
    notes.push(`coordination: ${coordination.url} is ${coordination.state}`)
  if (registry.state !== 'connected')
    notes.push(`registry: ${registry.url} is ${registry.state}; ${fallbackOf(registry)}`)
  const kept = Object.keys(registry.doubtful).filter((service) => registry.doubtful[service] === 'kept')
  // A list is also kept after a failed read, which `problem` describes.
  if (registry.state === 'connected' && kept.length > 0 && registry.problem === undefined)
    notes.push(
      `registry: most instances of ${kept.join(', ')} disappeared at once; keeping the last list for now`,
    )
  const unverified = registry.registrations.total - registry.registrations.verified
  if (unverified > 0) notes.push(`registry: ${unverified} registration(s) not confirmed`)
  const ignored = Object.entries(registry.ignored).filter(([, count]) => count > 0)
  if (ignored.length > 0)
    notes.push(`registry: ignored ${ignored.map(([reason, count]) => `${count} ${reason}`).join(', ')}`)
  if (registry.problem !== undefined) notes.push(`registry: ${registry.problem}`)
  return notes
}

/** Reports a problem of the rule source, unless the outage of its engine already explains it. */
export function notesOnRules(
  engine: Pick<RegistryStatus, 'state'> | undefined,
  rules: RuleSource | undefined,
): readonly string[] {
  if (rules?.problem === undefined || (engine !== undefined && engine.state !== 'connected')) return []
  return [`governance: ${describeProblem(rules.problem)}`]
}

/** Gives the reason for which a client cannot connect. */
export function notesOnConnection(name: string, problem: Error | undefined): readonly string[] {
  return problem === undefined ? [] : [`${name}: ${describeProblem(problem)}`]
}

export function notesOnLimits(store: LimitStore | undefined): readonly string[] {
  if (store?.problem === undefined) return []
  return [
    `limits: ${store.url} is down, so shared limits follow whenStoreDown: ${describeProblem(store.problem)}`,
  ]
}

/** Reports problems of the message client. A broker that has not been used yet is not one. */
export function notesOnMq(mq: MqClientStatus | undefined): readonly string[] {
  if (mq === undefined) return []
  const consumers = mq.consumers.flatMap(({ queue, problem }) =>
    problem === undefined ? [] : [`mq: consumer of queue "${queue}": ${problem}`],
  )
  const problem = mq.problem ?? mq.sending.problem
  return problem === undefined ? consumers : [`mq: ${mq.url}: ${problem}`, ...consumers]
}

function fallbackOf({ doubtful, cache }: RegistryStatus): string {
  const sources = Object.values(doubtful)
  if (sources.includes('kept')) return 'using the last known list'
  return cache === 'filled' ? 'starting on the cached list' : 'no instance list is available'
}
