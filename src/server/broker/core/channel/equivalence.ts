import { type FieldTable, type FieldValue, isSameValue, mqError } from '../../../../protocols/amqp/index.ts'

/** Throws `MQ_PRECONDITION_FAILED` if a redeclaration differs in a property. */
export function checkSame(
  name: string,
  what: string,
  wanted: string | boolean,
  present: string | boolean,
): void {
  if (wanted !== present) throw differs(name, what, `'${wanted}'`, `'${present}'`)
}

/** Throws `MQ_PRECONDITION_FAILED` if a redeclaration differs in one of the named arguments. */
export function checkSameArguments(
  names: readonly string[],
  what: string,
  wanted: FieldTable,
  present: FieldTable,
): void {
  for (const name of names)
    if (!isSameValue(wanted.get(name), present.get(name)))
      throw differs(name, what, shown(wanted.get(name)), shown(present.get(name)))
}

function differs(name: string, what: string, wanted: string, present: string): Error {
  return mqError(
    'MQ_PRECONDITION_FAILED',
    `inequivalent arg '${name}' for ${what}: received ${wanted} but current is ${present}`,
  )
}

function shown(value: FieldValue | undefined): string {
  if (value === undefined) return 'none'
  return typeof value === 'object' ? 'a value of another type' : `the value '${String(value)}'`
}
