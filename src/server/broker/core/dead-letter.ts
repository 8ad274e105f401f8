import type { FieldTable, FieldValue } from '../../../protocols/amqp/index.ts'
import { isDeadLettered, markDeadLettered } from './message.ts'
import { envelopeOf, expirationOf, headersOf, rewrittenMessage } from './message-writer.ts'
import type { Queue } from './queue/queue.ts'
import type { Removal } from './queue/queue-context.ts'
import { routesIn } from './topology/extra-routes.ts'

/** The values of `reason` in the `x-death` header. */
const REASONS: Partial<Record<Removal, string>> = {
  rejected: 'rejected',
  expired: 'expired',
  overflow: 'maxlen',
  deliveryLimit: 'delivery_limit',
}

/** A message that is republished to a dead-letter exchange. */
export interface DeadLetter {
  readonly message: Uint8Array
  readonly exchange: string
  readonly routingKey: string
  readonly headers: FieldTable
  /** Queues that it has passed through since its last rejection. Routing it there again would form an endless cycle. */
  readonly cycle: ReadonlySet<string>
}

/**
 * Builds the dead letter for the message at `start`, with RabbitMQ's `x-death` headers. As in RabbitMQ 4.2, those that a client
 * has published are replaced: a message that a consumer sends through the same delay queues again is not in a cycle.
 */
export function deadLetterOf(
  queue: Queue,
  why: Removal,
  bytes: Uint8Array,
  start: number,
  nowMs: number,
): DeadLetter {
  const from = envelopeOf(bytes, start)
  const reason = REASONS[why]!
  const { deadLetterExchange: exchange = '', deadLetterRoutingKey } = queue.settings
  const before = headersOf(bytes, start)
  const expiration = expirationOf(bytes, start)
  const death = new Map<string, FieldValue>([
    ['count', 1],
    ['reason', reason],
    ['queue', queue.name],
    ['time', { timestamp: Math.floor(nowMs / 1000) }],
    ['exchange', from.exchange],
    ['routing-keys', [from.routingKey, ...routesIn(before)]],
  ])
  if (expiration !== undefined) death.set('original-expiration', expiration)

  const isFirst = !isDeadLettered(bytes, start)
  const deaths = isFirst ? [death] : deathsWith(death, before.get('x-death'))
  const changes = new Map<string, FieldValue | undefined>([['x-death', deaths]])
  if (isFirst) {
    changes.set('x-first-death-exchange', from.exchange)
    changes.set('x-first-death-queue', queue.name)
    changes.set('x-first-death-reason', reason)
  }
  changes.set('x-last-death-exchange', from.exchange)
  changes.set('x-last-death-queue', queue.name)
  changes.set('x-last-death-reason', reason)
  if (deadLetterRoutingKey !== undefined) changes.set('CC', undefined)

  const to = { exchange, routingKey: deadLetterRoutingKey ?? from.routingKey }
  const message = rewrittenMessage(bytes, start, to, { headers: changes, expiration: undefined })
  markDeadLettered(message, 0)
  return {
    message,
    ...to,
    headers: headersOf(message, 0),
    cycle: reason === 'rejected' ? new Set() : cycleOf(deaths),
  }
}

/** Puts the newest `x-death` entry first. An entry with the same queue and reason has its count incremented instead. */
function deathsWith(death: Map<string, FieldValue>, known: FieldValue | undefined): readonly FieldValue[] {
  const deaths = Array.isArray(known) ? (known as readonly FieldValue[]) : []
  const same = deaths.find(
    (one) =>
      one instanceof Map &&
      one.get('queue') === death.get('queue') &&
      one.get('reason') === death.get('reason'),
  )
  if (!(same instanceof Map)) return [death, ...deaths]
  const counted = new Map(same).set('count', Number(same.get('count') ?? 0) + 1)
  return [counted, ...deaths.filter((one) => one !== same)]
}

/** Returns the queues in `x-death` since the last rejection. */
function cycleOf(deaths: readonly FieldValue[]): ReadonlySet<string> {
  const queues = new Set<string>()
  for (const death of deaths) {
    if (!(death instanceof Map) || death.get('reason') === 'rejected') break
    queues.add(String(death.get('queue')))
  }
  return queues
}
