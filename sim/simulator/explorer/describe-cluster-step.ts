import { shownValue } from '../run/trace-event.ts'
import type { ClusterAction, ClusterState } from './cluster-state.ts'
import type { ExploredStep } from './explored-system.ts'

type ClusterStep = ExploredStep<ClusterState, ClusterAction>

/** Describes an action and, on the following lines, the outputs that it caused. */
export function describeClusterStep({ before, action, after }: ClusterStep): string {
  const outcome = after
    ? [...writesOf(before, after), ...messagesOf(before, after), ...answersOf(before, after)]
    : []
  return [describeAction(action, before), ...outcome].join('\n      ')
}

function writesOf(before: ClusterState, after: ClusterState): string[] {
  return after.nodes.flatMap(({ writes, isHalted }, node) => {
    const old = before.nodes[node]!
    const known = old.writes.map(({ number }) => number)
    const asked = writes.filter(({ number }) => !known.includes(number))
    const lines = asked.map(({ unit }) => `node ${node} writes ${shownValue(unit)}`)
    return isHalted && !old.isHalted ? [...lines, `node ${node} halts`] : lines
  })
}

function messagesOf(before: ClusterState, after: ClusterState): string[] {
  return after.flights
    .filter((flight) => !before.flights.includes(flight))
    .map(({ from, to, message }) => `${from} -> ${to}: ${describeMessage(message)}`)
}

function answersOf(before: ClusterState, after: ClusterState): string[] {
  return after.calls.flatMap(({ answeredAt, outcome, value }, request) => {
    const known = before.calls[request]?.answeredAt ?? Number.POSITIVE_INFINITY
    return answeredAt === known ? [] : [`client ${request} receives: ${outcome} ${shownValue(value)}`]
  })
}

function describeAction(action: ClusterAction, { calls, nodes }: ClusterState): string {
  switch (action.type) {
    case 'ask':
      return `client ${calls.length} asks node ${action.node}`
    case 'deliver': {
      const { from, to, message } = action.flight
      return `node ${to} gets from ${from}: ${describeMessage(message)}${action.stays ? ', and will get it again' : ''}`
    }
    case 'written':
      return `node ${action.node}: a write is durable`
    case 'wait':
      return `node ${action.node} times out`
    case 'crash': {
      const lost = nodes[action.node]!.writes.length
      return `node ${action.node} crashes and restarts${lost === 0 ? '' : `, losing ${lost} writes`}`
    }
    case 'break':
      return `the connection of ${action.node} and ${action.peer} breaks`
  }
}

function describeMessage(message: { readonly type: string }): string {
  const { type, ...fields } = message
  return Object.keys(fields).length === 0 ? type : `${type} ${shownValue(fields)}`
}
