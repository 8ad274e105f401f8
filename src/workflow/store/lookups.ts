// The subqueries of a poll, each of which reads one number from one range of an index.
import type { SqlDialect } from '../../platform/engines/index.ts'
import type { Parameters } from './table.ts'

/** Writes an expression of a poll. Its value is a number, or several that are separated by spaces. */
export type Lookup = (parameters: Parameters, isClaimable: string) => string

/**
 * The lookups that give one number for each row of `rows`, in their order. `sqlOf` gets an expression for each value of a row.
 * PostgreSQL gets one correlated subquery for all rows, because its time to plan grows with the square of the number of subqueries.
 */
export function lookupsOf(
  dialect: SqlDialect,
  rows: readonly (readonly string[])[],
  sqlOf: (values: readonly string[], isClaimable: string) => string,
): readonly Lookup[] {
  const [first] = rows
  if (dialect !== 'postgres' || first === undefined)
    return rows.map((row) => (parameters, isClaimable) => {
      const values = row.map((value) => parameters.of(value))
      return sqlOf(values, isClaimable)
    })

  const values = first.map((_, index) => `(polled.item ->> ${index})`)
  return [
    (parameters, isClaimable) => `array_to_string(array(select ${sqlOf(values, isClaimable)}
  from json_array_elements(${parameters.of(JSON.stringify(rows))}::text::json) with ordinality as polled (item, number) order by polled.number), ' ')`,
  ]
}
