// Checks the triggers and routines of a database that is to be adopted. No catalog says which tables their code uses, so this
// looks for names after the keywords that precede a table. It misses a name that follows a comma or is computed.
import { mapSql } from '../../../platform/base/index.ts'
import type { Flavor, Table } from '../../core/index.ts'

export interface Program {
  /** Such as `the trigger stamp on orders`. */
  readonly description: string
  /** The table of a trigger or rule. */
  readonly table: Table | undefined
  readonly code: string
}

export interface Surroundings {
  readonly flavor: Flavor
  /** The schema of the source. */
  readonly schema: string
  /** The tables of the database by their names in lower case, which are qualified for those of another schema. */
  readonly tables: ReadonlyMap<string, Table>
}

const WRITE = String.raw`(?:insert(?:\s+ignore)?|replace|merge)\s+into|update|delete\s+from|truncate(?:\s+table)?`
const NAME = String.raw`[\p{L}\p{N}_$]+`
const USE = new RegExp(
  String.raw`\b(?:(${WRITE})|from|join|using)\s+(?:only\s+)?(?:(${NAME})\.)?(${NAME})`,
  'gu',
)

/** The reasons for which a program would fail, or give another result, on shards. */
export function programProblems({ description, table: own, code }: Program, around: Surroundings): string[] {
  const remedy = 'drop it, and do its work in the application'
  const isInEverySource = own !== undefined && own.type !== 'unsharded'

  return usesIn(code, around).flatMap(({ table, isWrite }) => {
    if (table.type === 'sharded')
      return `${description} uses the sharded table ${table.name}, which gets another name and is split; ${remedy}`
    if (table.type === 'broadcast' && isWrite && own?.type !== 'broadcast')
      return `${description} writes the broadcast table ${table.name}, and would change only one copy; ${remedy}`
    if (table.type === 'unsharded' && isInEverySource)
      return `${description} uses ${table.name}, which only the first source has; ${remedy}`
    return []
  })
}

function usesIn(
  code: string,
  { flavor, schema, tables }: Surroundings,
): { table: Table; isWrite: boolean }[] {
  // Strings stay, because they may hold dynamic SQL.
  const withoutComments = mapSql(code, flavor, (span, kind) => (kind === 'comment' ? ' ' : span))
  const text = withoutComments.replace(/["`]/g, '').toLowerCase()

  return [...text.matchAll(USE)].flatMap(([, write, qualifier, name = '']) => {
    const isOwnSchema = qualifier === undefined || qualifier === schema.toLowerCase()
    const table = tables.get(isOwnSchema ? name : `${qualifier}.${name}`)
    return table ? [{ table, isWrite: write !== undefined }] : []
  })
}
