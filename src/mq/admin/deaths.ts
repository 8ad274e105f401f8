// The causes of dead letters.
import type { FieldValue } from '../../protocols/amqp/index.ts'
import { brokerDeathOf, HEADER } from '../messages/message-headers.ts'
import type { Read } from './get.ts'

type DeathReason = 'failed' | 'expired' | 'overflow'

export const DEAD = '.dead'
/** By the `reason` in the broker's `x-death` header. */
const REASONS: Readonly<Record<string, DeathReason>> = { expired: 'expired', maxlen: 'overflow' }

/** The broker's reason for a dead letter, or else the error of its last attempt. Undefined for a message that has neither. */
export function errorTextOf(message: Read): string | undefined {
  if (brokerDeathOf(message.properties)) return deathOf(message).reason
  return textOf(message.properties.headers?.get(HEADER.ERROR))
}

/** The cause of a dead letter. A consumer removes `x-death` from its dead letters, so that header is the newer record. */
export function deathOf({ properties, method }: Read): {
  origin: string | undefined
  reason: DeathReason
  routingKey: string
} {
  const { headers } = properties
  const death = brokerDeathOf(properties)
  const isDead = method.fields.routingKey.endsWith(DEAD)
  const keys = isDead ? death?.get('routing-keys') : undefined
  const routingKey =
    textOf(headers?.get(HEADER.ROUTING_KEY)) ??
    textOf(Array.isArray(keys) ? keys[0] : undefined) ??
    method.fields.routingKey
  if (death)
    return {
      origin: textOf(death.get('queue')),
      reason: REASONS[String(death.get('reason'))] ?? 'failed',
      routingKey,
    }
  const hasExpired = textOf(headers?.get(HEADER.ERROR))?.includes('MQ_MESSAGE_EXPIRED')
  return { origin: textOf(headers?.get(HEADER.QUEUE)), reason: hasExpired ? 'expired' : 'failed', routingKey }
}

export function textOf(value: FieldValue | undefined): string | undefined {
  return typeof value === 'string' ? value : undefined
}
