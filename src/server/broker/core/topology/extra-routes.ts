import type { FieldTable } from '../../../../protocols/amqp/index.ts'
import { mqError } from '../../../../protocols/amqp/index.ts'

/** Limit on the words in all CC and BCC keys of a message, since every exchange on its route matches all of them. */
const WORDS_MAX = 1_024

/** Returns the extra routing keys in the CC and BCC headers (sender-selected distribution). */
export function routesIn(headers: FieldTable): string[] {
  return [...keysIn(headers, 'CC'), ...keysIn(headers, 'BCC')]
}

/** Throws `MQ_PRECONDITION_FAILED` if the keys have too many words. */
export function checkRoutes(keys: readonly string[]): void {
  let words = 0
  for (const key of keys) words += key.split('.').length
  if (words > WORDS_MAX)
    throw mqError(
      'MQ_PRECONDITION_FAILED',
      `the keys in CC and BCC have ${words} words, more than ${WORDS_MAX}: publish several messages`,
    )
}

function keysIn(headers: FieldTable, name: string): string[] {
  const keys = headers.get(name)
  return Array.isArray(keys) ? keys.filter((key): key is string => typeof key === 'string') : []
}
