import type { BreakerStats, UnhealthyReason } from '../../../governance/index.ts'
import type { ServiceTarget } from '../discovery/service-target.ts'
import type { MethodPolicy } from '../policies.ts'
import type { ServiceMode } from '../policy-options.ts'

/** One instance as the calls of one method see it. */
export interface InstanceGovernance {
  readonly instanceId: string
  /** `host:port`. */
  readonly address: string
  /** Why it is avoided now; undefined if it is not. */
  readonly avoided: UnhealthyReason | undefined
  /** Undefined where breakers are off, or before the first call. */
  readonly breaker: BreakerStats | undefined
  /** Attempts of this client that are under way there. */
  readonly inFlight: number
}

/** How the calls of one method that was called are governed now. */
export interface MethodGovernance {
  readonly service: string
  readonly group: string
  readonly method: string
  readonly mode: ServiceMode
  readonly instances: readonly InstanceGovernance[]
  /** Further attempts that the budget allows now; undefined without one. */
  readonly retriesLeft: number | undefined
  readonly bulkhead: { readonly running: number; readonly queued: number } | undefined
  /** Calls that had rate limits to pass, and those that were refused there; undefined without limits. */
  readonly limit: { readonly asked: number; readonly refused: number } | undefined
  /** Calls that a rate limit or the bulkhead refused. */
  readonly refused: number
  /** Calls that wait to be made again in the background. */
  readonly failback: number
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
  const { choices, governance, budget, permits: places, limits, counters: figures } = policy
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
      breaker: member.breakerFigures(method, nowMs),
      inFlight: member.load.inFlight,
    })),
    retriesLeft: budget?.balance(nowMs),
    bulkhead: places && { running: places.bulkhead.running, queued: places.bulkhead.queued },
    limit: limits && { asked: figures.checked, refused: figures.limited },
    refused: figures.limited + figures.bulkheadFull,
    failback: target.failback.waiting,
  }
}
