// The causes of dead letters, and the selection of messages by them.

import type { FieldValue } from '../../../mq/index.ts'
import { brokerDeathOf, HEADER } from '../../../mq/internal.ts'
import type { DeadLetterGroup } from '../types.ts'
import { shortText } from '../values.ts'
import type { Read } from './get.ts'
import type { Delivered } from './reader.ts'
import type { TransferPlan } from './transfer/plan.ts'

type DeathReason = DeadLetterGroup['reason']

/** The conditions that a message must all meet, named as the flags of `fenbu mq replay`. */
export interface MessageFilter {
  readonly type?: string
  readonly header?: readonly (readonly [string, string])[]
  readonly contains?: string
  readonly reason?: string
  readonly error?: string
  readonly errorGroup?: string
}

export const DEAD = '.dead'
/** The values of `--reason`, by the `reason` in the broker's `x-death` header. */
const REASONS: Readonly<Record<string, DeathReason>> = { expired: 'expired', maxlen: 'overflow' }
/** A UUID, a hexadecimal id with a digit, or a number. */
const VARIABLE_PART = /\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b|\b(?=[a-f]*\d)[\da-f]{8,}\b|\d+/gi

/** Undefined if the filter selects all messages. */
export function filterOf({
  type,
  header = [],
  contains,
  reason,
  error,
  errorGroup,
}: MessageFilter): TransferPlan['filter'] {
  const headerOf = ({ properties }: Delivered, name: string): FieldValue | undefined =>
    properties.headers?.get(name)
  const tests = header.map(([name, value]) => (message: Delivered) => {
    const present = headerOf(message, name)
    return typeof present !== 'object' && present !== undefined && String(present) === value
  })
  if (type !== undefined) tests.push(({ properties }) => properties.type === type)
  if (contains !== undefined)
    tests.push(({ body }) => Buffer.from(body.buffer, body.byteOffset, body.length).includes(contains))
  if (reason !== undefined) tests.push((message) => deathOf(message).reason === reason)
  if (error !== undefined)
    tests.push((message) => textOf(headerOf(message, HEADER.ERROR))?.includes(error) === true)
  if (errorGroup !== undefined) tests.push((message) => errorGroupOf(message) === errorGroup)
  return tests.length === 0 ? undefined : (message) => tests.every((test) => test(message))
}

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

/** The handler's error without the parts that differ from message to message. */
export function errorGroupOf({ properties }: Read): string {
  return shortText(textOf(properties.headers?.get(HEADER.ERROR)) ?? '').replace(VARIABLE_PART, '#')
}

export function textOf(value: FieldValue | undefined): string | undefined {
  return typeof value === 'string' ? value : undefined
}
