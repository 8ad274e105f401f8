import {
  type AttemptOutcome,
  type Breaker,
  breakerOutcome,
  failoverStep,
  type Member,
  makeBalancer,
  RetryBudget,
  ServiceGovernance,
} from '../../../src/governance/core/index.ts'
import type { VirtualTime } from '../../simulator/index.ts'
import { type MeshPolicy, NETWORK_MS, TIMEOUT_MS } from './mesh-options.ts'
import type { Attempt, MeshServer, SplittableRandom } from './mesh-server.ts'
import type { Tally } from './tally.ts'

export interface MeshMember extends Member {
  readonly index: number
  readonly server: MeshServer
  readonly breaker: Breaker | undefined
}

/** One consumer process, with its own governance state and retry budget. */
export class MeshClient {
  readonly time: VirtualTime
  readonly policy: MeshPolicy
  readonly tally: Tally
  readonly governance: ServiceGovernance<MeshMember>
  readonly budget: RetryBudget | undefined
  readonly draw: () => number

  constructor(
    time: VirtualTime,
    random: SplittableRandom,
    policy: MeshPolicy,
    tally: Tally,
    members: readonly MeshMember[],
  ) {
    this.time = time
    this.policy = policy
    this.tally = tally
    this.draw = () => random.uint32()
    this.governance = new ServiceGovernance(makeBalancer<MeshMember>(policy.balancer), { permits })
    this.governance.update(members)
    this.budget = policy.budget && new RetryBudget(policy.budget)
  }

  call(): void {
    this.tally.onCall(this.time.nowMs)
    this.budget?.onCall(this.time.nowMs)
    new MeshCall(this).next()
  }
}

const NO_MEMBERS: readonly MeshMember[] = []

class MeshCall {
  readonly #client: MeshClient
  readonly #startedMs: number
  #attempt = 0
  #tried = NO_MEMBERS

  constructor(client: MeshClient) {
    this.#client = client
    this.#startedMs = client.time.nowMs
  }

  next(): void {
    const { governance, time, tally, policy } = this.#client
    const member = this.#pick()
    if (member === undefined) {
      this.#settle(false)
      return
    }

    const sentMs = time.nowMs
    const ticket = member.breaker?.acquire(sentMs) ?? 0
    const deadlineMs = policy.retriesTimeouts ? sentMs + TIMEOUT_MS : this.#startedMs + TIMEOUT_MS
    this.#attempt++
    governance.onStart(member)
    tally.onAttempt(this.#startedMs, sentMs, member.index)
    let over = false
    const end = (outcome: AttemptOutcome): void => {
      if (over) return
      over = true
      timer.cancel()
      member.breaker?.onEnd(time.nowMs, ticket, breakerOutcome(outcome), time.nowMs - sentMs)
      governance.onEnd(member, time.nowMs, time.nowMs - sentMs, reportedOutcome(outcome, policy))
      this.#ended(member, outcome)
    }
    const timer = time.after(deadlineMs - sentMs, () => end('late'))
    const attempt: Attempt = {
      deadlineMs,
      answer: (outcome) => void time.after(NETWORK_MS, () => end(outcome)),
    }
    time.after(NETWORK_MS, () => member.server.receive(attempt))
  }

  /** Returns undefined if the breakers of all servers are open. */
  #pick(): MeshMember | undefined {
    const { governance, time, draw } = this.#client
    const member = governance.pick(time.nowMs, draw, this.#tried)
    if (member === undefined || permits(member, time.nowMs)) return member
    return governance.pick(time.nowMs, draw, this.#tried, (other) => permits(other, time.nowMs))
  }

  #ended(member: MeshMember, outcome: AttemptOutcome): void {
    if (outcome === 'ok' || outcome === 'error') {
      this.#settle(outcome === 'ok')
      return
    }
    const { time, policy, budget } = this.#client
    const deadlineMs = policy.retriesTimeouts ? Number.POSITIVE_INFINITY : this.#startedMs + TIMEOUT_MS
    this.#tried = [...this.#tried, member]
    // The service's methods are idempotent.
    const step = failoverStep(
      { attempt: this.#attempt, surelyNotRun: outcome === 'refused' },
      { retries: policy.retries, idempotent: true },
      { nowMs: time.nowMs, deadlineMs, untried: true, budget },
    )
    if (step.type === 'retry') this.next()
    else this.#settle(false)
  }

  #settle(good: boolean): void {
    const { tally, time } = this.#client
    tally.onEnd(this.#startedMs, time.nowMs - this.#startedMs, good)
  }
}

function permits({ breaker }: MeshMember, nowMs: number): boolean {
  return breaker?.wouldPermit(nowMs) !== false
}

/** Hides failures from governance if the policy disables ejection. */
function reportedOutcome(outcome: AttemptOutcome, { ejection }: MeshPolicy): AttemptOutcome {
  if (ejection) return outcome
  return outcome === 'error' ? 'ok' : outcome === 'late' ? 'withdrawn' : outcome
}
