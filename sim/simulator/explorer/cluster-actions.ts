import type { ClusterAction, ClusterState, Flight } from './cluster-state.ts'
import type { Bounds, ExploredModel } from './explored-model.ts'

/** The actions enabled in a state, within the bounds. */
export function clusterActions(model: ExploredModel, bounds: Bounds, state: ClusterState): ClusterAction[] {
  const { nodes, spent } = state
  const actions: ClusterAction[] = []
  const keepsOrder = model.transport === 'connections'
  const arriving = keepsOrder ? firstOfEachLink(state.flights) : distinct(state.flights)
  for (const flight of arriving) {
    if (nodes[flight.to]!.isHalted) continue
    actions.push({ type: 'deliver', flight, stays: false })
    if (!keepsOrder && spent.copies < bounds.copies) actions.push({ type: 'deliver', flight, stays: true })
  }
  for (const [node, { isHalted, writes }] of nodes.entries()) {
    if (isHalted) continue
    if (writes.length > 0) actions.push({ type: 'written', node })
    if (spent.operations < bounds.operations) actions.push({ type: 'ask', node })
    if (spent.waits < bounds.waits) actions.push({ type: 'wait', node })
    if (spent.crashes < bounds.crashes) actions.push({ type: 'crash', node })
    if (keepsOrder && spent.breaks < bounds.breaks)
      for (let peer = node + 1; peer < nodes.length; peer++)
        if (state.flights.some((flight) => isBetween(flight, node, peer)))
          actions.push({ type: 'break', node, peer })
  }
  return actions
}

export function isBetween({ from, to }: Flight, a: number, b: number): boolean {
  return (from === a && to === b) || (from === b && to === a)
}

/** Datagrams may arrive in any order; one of several equal ones is enough. */
function distinct(flights: readonly Flight[]): Flight[] {
  return flights.filter((flight, at) => flights.findIndex((other) => isSame(flight, other)) === at)
}

function firstOfEachLink(flights: readonly Flight[]): Flight[] {
  return flights.filter(
    ({ from, to }, at) => flights.findIndex((other) => other.from === from && other.to === to) === at,
  )
}

/** Compares the fingerprints under the identity renaming. */
function isSame({ fingerprints: [a] }: Flight, { fingerprints: [b] }: Flight): boolean {
  return a![0] === b![0] && a![1] === b![1]
}
