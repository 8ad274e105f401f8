/**
 * The ways in which an actual table names a constraint or an index of its logical table. A declared name gets the suffix at its
 * end: `once_0`. The server derives a name from that of the actual table: `lines_0_qty_check`. MySQL names an index after its
 * column, and so the same in each shard.
 */
export type NameForm = 'declared' | 'derived' | 'same'

export const NAME_FORMS: readonly NameForm[] = ['declared', 'derived', 'same']

/** PostgreSQL truncates names to 63 bytes, which would cut off the suffix. */
export const NAME_BYTES_MAX = 54

/** True if a suffix may not fit into the name. */
export function isLongName(name: string): boolean {
  return new TextEncoder().encode(name).length > NAME_BYTES_MAX
}

/** Undefined if the name cannot have that form. */
export function actualConstraintName(
  name: string,
  form: NameForm,
  table: string,
  suffix: string,
): string | undefined {
  if (form === 'declared') return `${name}_${suffix}`
  if (form === 'same') return name
  return name.startsWith(`${table}_`) ? `${table}_${suffix}${name.slice(table.length)}` : undefined
}

/** The name that one database would have for a constraint or an index of an actual table. */
export function logicalConstraintName(actual: string, table: string, suffix: string): string {
  if (suffix === '') return actual
  const prefix = `${table}_${suffix}`
  if (actual.startsWith(`${prefix}_`)) return table + actual.slice(prefix.length)
  return actual.endsWith(`_${suffix}`) ? actual.slice(0, -suffix.length - 1) : actual
}
