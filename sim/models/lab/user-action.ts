import type { Fault, Plan } from '../../simulator/index.ts'

/** An action of the lab's user at one instant of a run. */
export interface UserAction {
  readonly action: UserActionKind
  readonly atMicros: number
  /** One node, or the two ends of a link. */
  readonly nodes: readonly number[]
  /** The number of the scene, where a scenario has several side by side. Default 0. */
  readonly scene?: number
}

export type UserActionKind = 'crash' | 'start' | 'cut' | 'join' | 'ask'

/**
 * Adds a user action to a plan. The run is unchanged up to that time, because random decisions depend only on the time.
 * `operation` is used for `ask`. Every fault ends by `healedMs`.
 */
export function withAction(
  plan: Plan,
  { action, atMicros, nodes }: UserAction,
  operation: unknown,
  healedMs: number,
): Plan {
  const atMs = atMicros / 1000
  const forMs = Math.max(0, healedMs - atMs)
  switch (action) {
    case 'crash':
      return withFault(plan, { kind: 'crash', atMs, forMs, nodes })
    case 'cut':
      return withFault(plan, {
        kind: 'partition',
        atMs,
        forMs,
        nodes: [nodes[0]!],
        others: [nodes[1]!],
      })
    case 'start':
      return withEnd(plan, atMs, ({ kind, nodes: [node] }) => kind === 'crash' && node === nodes[0])
    case 'join':
      return withEnd(
        plan,
        atMs,
        ({ kind, nodes: [node], others }) =>
          kind === 'partition' && node === nodes[0] && others?.[0] === nodes[1],
      )
    case 'ask': {
      const asked = { atMs, client: plan.operations.length, node: nodes[0]!, operation }
      return { ...plan, operations: [...plan.operations, asked].sort((a, b) => a.atMs - b.atMs) }
    }
  }
}

function withFault(plan: Plan, fault: Fault): Plan {
  return { ...plan, faults: [...plan.faults, fault].sort((a, b) => a.atMs - b.atMs) }
}

/** Ends the matching faults that are active at `atMs`. */
function withEnd(plan: Plan, atMs: number, isMeant: (fault: Fault) => boolean): Plan {
  const ended = (fault: Fault): Fault =>
    isMeant(fault) && fault.atMs < atMs && fault.atMs + fault.forMs > atMs
      ? { ...fault, forMs: atMs - fault.atMs }
      : fault
  return { ...plan, faults: plan.faults.map(ended) }
}
