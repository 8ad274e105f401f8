import { type Outcome, unreachable } from '../../../src/platform/base/index.ts'
import type { Fault } from './fault.ts'

/** An observable event of a run. */
export type TraceEvent =
  /** `takesMicros` is undefined for a message that will not arrive. */
  | {
      readonly type: 'sent'
      readonly from: number
      readonly to: number
      readonly message: { readonly type: string }
      readonly takesMicros: number | undefined
    }
  | {
      readonly type: 'received'
      readonly from: number
      readonly to: number
      readonly message: { readonly type: string }
    }
  | { readonly type: 'persisting' | 'durable'; readonly node: number; readonly unit: unknown }
  | { readonly type: 'started' | 'died'; readonly node: number }
  | { readonly type: 'halted'; readonly node: number; readonly reason: string }
  | {
      readonly type: 'asked'
      readonly client: number
      readonly node: number
      readonly request: number
      readonly operation: unknown
    }
  | {
      readonly type: 'answered'
      readonly node: number
      readonly request: number
      readonly outcome: Outcome
      readonly value: unknown
    }
  | { readonly type: 'fault'; readonly fault: Fault }
  | { readonly type: 'healed' }

/** Observes every trace event, in order. It must not affect the run. */
export type Watch = (atMicros: number, event: TraceEvent) => void

/** Formats a trace event as one line. */
export function describeEvent(atMicros: number, event: TraceEvent): string {
  return `${(atMicros / 1000).toFixed(3).padStart(12)}  ${describe(event)}`
}

function describe(event: TraceEvent): string {
  switch (event.type) {
    case 'sent': {
      const { from, to, message, takesMicros } = event
      const delivery = takesMicros === undefined ? 'lost' : `takes ${takesMicros / 1000} ms`
      return `${from} → ${to}  ${shownValue(message)}  ${delivery}`
    }
    case 'received':
      return `${event.to} ← ${event.from}  ${shownValue(event.message)}`
    case 'persisting':
      return `${event.node} writes ${shownValue(event.unit)}`
    case 'durable':
      return `${event.node} has on disk ${shownValue(event.unit)}`
    case 'started':
    case 'died':
      return `${event.node} ${event.type}`
    case 'halted':
      return `${event.node} halted: ${event.reason}`
    case 'asked':
      return `${event.node} is asked #${event.request} ${shownValue(event.operation)}`
    case 'answered':
      return `${event.node} answers #${event.request} ${event.outcome} ${shownValue(event.value)}`
    case 'fault': {
      const { kind, nodes, forMs, amount, messageType } = event.fault
      const more = [amount, messageType].filter((part) => part !== undefined)
      return [`FAULT ${kind}`, ...nodes, `for ${forMs} ms`, ...more].join(' ')
    }
    case 'healed':
      return 'all faults are healed'
    default:
      return unreachable(event)
  }
}

/** Formats a value as JSON, showing byte arrays by their length. */
export function shownValue(value: unknown): string {
  const shown = JSON.stringify(value, (_, part: unknown) =>
    part instanceof Uint8Array ? `${part.length} bytes` : part,
  )
  return shown ?? ''
}
