import { inEachDialect, type ModuleTables } from '../sql/index.ts'
import { TABLE_SQL } from '../sql/internal.ts'
import { BARRIER_TABLE } from './barrier.ts'
import { definitionOf } from './expiring-table.ts'
import { REQUEST_TABLE } from './keyed-requests.ts'

/** The tables of an inbox, as `fenbu schema` prints and creates them. */
export const INBOX_TABLES: ModuleTables = inEachDialect((dialect) =>
  [BARRIER_TABLE, REQUEST_TABLE].map((table) => definitionOf(table, TABLE_SQL[dialect])),
)
