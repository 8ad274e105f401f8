import { checkRecord, invalidOption } from '../../platform/base/index.ts'
import { type FieldValue, mqError, TABLE_DEPTH_MAX } from '../../protocols/amqp/index.ts'

const NAME_BYTES_MAX = 255
const VALUES = 'a string, number, 64-bit bigint, boolean, null, Uint8Array, array, Map or { timestamp }'

/**
 * Converts an option such as `headers` to an AMQP field table that shares no memory with it. Fields that are `undefined` are
 * left out. Throws `OPTION_INVALID`, or `MQ_SYNTAX_ERROR` for a name that is too long; both name the field.
 */
export function tableOption(
  where: string,
  option: string,
  fields: unknown,
  isDropped: (name: string, value: unknown) => boolean = () => false,
): Map<string, FieldValue> {
  checkRecord(where, option, fields, 'an object that maps names to values')
  const kept = Object.entries(fields as object).filter(([name, value]) => !isDropped(name, value))
  return tableOf(where, option, kept, 0)
}

function tableOf(
  where: string,
  path: string,
  entries: Iterable<readonly [unknown, unknown]>,
  depth: number,
): Map<string, FieldValue> {
  const table = new Map<string, FieldValue>()
  for (const [name, value] of entries) {
    if (value === undefined) continue
    if (typeof name !== 'string') throw invalidOption(where, `a name in ${path}`, name, 'a string')
    if (Buffer.byteLength(name) > NAME_BYTES_MAX)
      throw mqError(
        'MQ_SYNTAX_ERROR',
        `${where}: the name ${path}.${name.slice(0, 40)}… has more than ${NAME_BYTES_MAX} bytes; shorten it`,
      )
    table.set(name, typeof value === 'string' ? value : fieldOf(where, `${path}.${name}`, value, depth + 1))
  }
  return table
}

function fieldOf(where: string, path: string, value: unknown, depth: number): FieldValue {
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean') return value
  if (value === null) return null
  if (typeof value === 'bigint' && BigInt.asIntN(64, value) === value) return value
  if (value instanceof Uint8Array) return new Uint8Array(value)

  if (value instanceof Map || Array.isArray(value)) {
    // No consumer could read it. This also ends the recursion for a value that contains itself.
    if (depth >= TABLE_DEPTH_MAX)
      throw invalidOption(where, path, '(not shown)', `fewer than ${TABLE_DEPTH_MAX} nested arrays and Maps`)
    if (value instanceof Map) return tableOf(where, path, value, depth)
    return Array.from(value, (item, at) => fieldOf(where, `${path}[${at}]`, item, depth + 1))
  }

  const timestamp = Number((value as { readonly timestamp?: unknown } | undefined)?.timestamp)
  if (Number.isInteger(timestamp)) return { timestamp }
  throw invalidOption(where, path, value, VALUES)
}
