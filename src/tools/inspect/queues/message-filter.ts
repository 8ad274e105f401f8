// The selection of messages by the flags of `fenbu mq replay` and `move`.
import { type Delivered, deathOf, type Read, type TransferPlan, textOf } from '../../../mq/admin/index.ts'
import type { FieldValue } from '../../../mq/index.ts'
import { HEADER } from '../../../mq/internal.ts'
import { shortText } from '../values.ts'

/** The conditions that a message must all meet, named as the flags of `fenbu mq replay`. */
export interface MessageFilter {
  readonly type?: string
  readonly header?: readonly (readonly [string, string])[]
  readonly contains?: string
  readonly reason?: string
  readonly error?: string
  readonly errorGroup?: string
}

/** An HTTP status, which is a part of the cause, and is therefore captured. Otherwise a UUID, a hexadecimal id with a digit, or a number. */
const VARIABLE_PART =
  /(\b(?:HTTP|status(?: ?code)?|response code)[ :=]{1,2}[1-5]\d\d\b)|\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b|\b(?=[a-f]*\d)[\da-f]{8,}\b|\d+/gi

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

/** The handler's error without the parts that differ from message to message. */
export function errorGroupOf({ properties }: Read): string {
  return shortText(textOf(properties.headers?.get(HEADER.ERROR)) ?? '').replace(
    VARIABLE_PART,
    (_, status = '#') => status,
  )
}
