import type { Call, HistoryEvent, HistoryValue } from '../../simulator/index.ts'
import type { LogOperation } from './log-types.ts'
import type { MapOperation } from './map-machine.ts'

/** Converts the clients' calls into a history for `mapEntry`. */
export function mapHistory(
  calls: readonly Pick<Call, 'askedAt' | 'answeredAt' | 'operation' | 'outcome' | 'value'>[],
): HistoryEvent[] {
  const moments: { readonly at: number; readonly event: Omit<HistoryEvent, 'index' | 'time'> }[] = []
  // Each call is its own process, so that an unanswered one blocks no other.
  for (const [process, { askedAt, answeredAt, operation, outcome, value }] of calls.entries()) {
    if (!isOfMap(operation as LogOperation)) continue
    const map = operation as MapOperation
    const { f, key } = map
    moments.push({ at: askedAt, event: { process, type: 'invoke', f, key, value: argumentOf(map) } })
    if (answeredAt === Number.POSITIVE_INFINITY) continue
    const type = outcome === 'executed' ? 'ok' : outcome === 'not-executed' ? 'fail' : 'info'
    moments.push({ at: answeredAt, event: { process, type, f, key, value: (value ?? null) as HistoryValue } })
  }
  return moments
    .sort((one, other) => one.at - other.at)
    .map(({ event: { process, type, f, key, value } }, index) => {
      return { process, type, f, key, value, index, time: index }
    })
}

function isOfMap({ f }: LogOperation): boolean {
  return f !== 'members' && f !== 'transfer' && f !== 'burst'
}

function argumentOf(operation: MapOperation): HistoryValue {
  if (operation.f === 'put') return operation.value
  return operation.f === 'cas' ? [operation.version, operation.value] : null
}
