import type { BreakerStats, UnhealthyReason } from '../../../governance/index.ts'
import type { ServiceTarget } from '../discovery/service-target.ts'
import type { MethodPolicy } from '../policies.ts'
import type { ServiceMode } from '../policy-options.ts'

/** Governance state of one instance, for one method. */
export interface InstanceGovernance {
  readonly instanceId: string
  /** `host:port`. */
  readonly address: string
  /** The reason why calls currently avoid the instance. Undefined if they do not. */
  readonly avoided: UnhealthyReason | undefined
  /** State of the circuit breaker. Undefined if breakers are off, or before the first call. */
  readonly breaker: BreakerStats | undefined
  /** Number of this client's attempts in flight on the instance. */
  readonly inFlight: number
}

/** Current governance state of a method that this client has called. */
export interface MethodGovernance {
  readonly service: string
  readonly group: string
  readonly method: string
  readonly mode: ServiceMode
  readonly instances: readonly InstanceGovernance[]
  /** Retries that the budget currently allows. Undefined without a budget. */
  readonly retriesLeft: number | undefined
  readonly bulkhead: { readonly running: number; readonly queued: number } | undefined
  /** Number of calls checked against the rate limits (`asked`) and rejected by them. Undefined without limits. */
  readonly limit: { readonly asked: number; readonly refused: number } | undefined
  /** Number of calls rejected by a rate limit or the bulkhead. */
  readonly refused: number
}

export function governanceOf(targets: readonly ServiceTarget[], nowMs: number): readonly MethodGovernance[] {
  return targets.flatMap((target) =>
    [...target.policies.methods].map(([method, policy]) => methodGovernance(target, method, policy, nowMs)),
  )
}

function methodGovernance(
  target: ServiceTarget,
  method: string,
  policy: MethodPolicy,
  nowMs: number,
): MethodGovernance {
  const { choices, governance, budget, permits, limits, counters } = policy
  target.policies.choosingFor(method)
  return {
    service: target.service,
    group: target.group,
    method,
    mode: choices.mode,
    instances: governance.members.map((member) => ({
      instanceId: member.id,
      address: member.channel.name,
      avoided: governance.unhealthyReason(member, nowMs),
      breaker: member.breakerStats(method, nowMs),
      inFlight: member.load.inFlight,
    })),
    retriesLeft: budget?.balance(nowMs),
    bulkhead: permits && { running: permits.bulkhead.running, queued: permits.bulkhead.queued },
    limit: limits && { asked: counters.checked, refused: counters.limited },
    refused: counters.limited + counters.bulkheadFull,
  }
}
