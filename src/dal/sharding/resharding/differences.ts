// The comparisons of `fenbu dal verify`: the definitions of the actual tables, and the rows of the copies of broadcast tables.
import { createHash } from 'node:crypto'
import { describeError } from '../../../platform/base/index.ts'
import { statementOf } from '../../compile/template.ts'
import {
  actualName,
  hasPeriods,
  type Layout,
  logicalConstraintName,
  type Shard,
  type Table,
} from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import { tableExists } from '../layout/own-tables.ts'
import { Checksum } from './checksum.ts'
import { isDriverError } from './command.ts'
import { PLAIN_ENGINES } from './move/plain-engines.ts'
import { differenceOf } from './move/plain-sources.ts'
import { type Program, readPrograms } from './move/programs.ts'
import type { MoveSources } from './move/sources.ts'

/** Rows that are held in memory at a time. */
const BATCH_ROWS = 200

/** A message for each actual table that differs from the first one of its table. */
export async function differencesIn(sources: MoveSources, layout: Layout): Promise<string[]> {
  const programs = await Promise.all(sources.names.map((_, source) => sources.use(source, readPrograms)))

  const differences: string[] = []
  for (const table of layout.tables.values()) {
    if (layout.shardsOf(table).length === 1) continue
    try {
      differences.push(...(await schemaDifferences(sources, layout, table, programs)))
      if (table.type === 'broadcast') differences.push(...(await copyDifferences(sources, layout, table)))
    } catch (error) {
      // A role that may read only the shard keys can still check the placement of the rows.
      if (!isDriverError(error)) throw error
      differences.push(`the actual tables of ${table.name} could not be compared: ${describeError(error)}`)
    }
  }
  return differences
}

/** `programs` are those of each source. */
async function schemaDifferences(
  sources: MoveSources,
  layout: Layout,
  table: Table,
  programs: readonly Program[][],
): Promise<string[]> {
  const schemas: { label: string; parts: Set<string> }[] = []
  for (const shard of layout.shardsOf(table)) {
    const actual = actualName(table.name, shard)
    const logical = (text: string): string => withLogicalNames(text, layout, shard)
    const parts = await sources.use(shard.source, async (session) =>
      (await tableExists(session, actual))
        ? ['the table', ...(await PLAIN_ENGINES[sources.flavor].partsOf(session, actual))]
        : [],
    )
    const isRetired = hasPeriods(table) && parts.length === 0 && schemas.length === 0
    if (isRetired) continue

    for (const { kind, name, table: owner, code, activation } of programs[shard.source]!) {
      if (owner !== actual) continue
      // A rebalance quotes the names to which it gives another suffix.
      const text = logical(code).replace(/["`\s]/g, '')
      const hash = createHash('sha256')
        .update(activation + text)
        .digest('hex')
      parts.push(
        `the ${kind} ${logicalConstraintName(name, table.name, shard.suffix)} (checksum ${hash.slice(0, 8)})`,
      )
    }
    schemas.push({ label: sources.labelOf(table.name, shard), parts: new Set(parts.map(logical)) })
  }

  const [first, ...others] = schemas
  return others.flatMap((other) => differenceOf(first!, other) ?? [])
}

/** Removes the suffix from the names of actual tables, as in a foreign key. */
function withLogicalNames(text: string, layout: Layout, shard: Shard): string {
  const names = new Map([...layout.tables.keys()].map((name) => [actualName(name, shard), name]))
  return text.replace(/[\p{L}\p{N}_$]+/gu, (word) => names.get(word) ?? word)
}

async function copyDifferences(sources: MoveSources, layout: Layout, table: Table): Promise<string[]> {
  const copies = []
  for (const shard of layout.shardsOf(table)) {
    const checksum = await sources.use(shard.source, (session) => checksumOf(sources, session, table, shard))
    copies.push({ source: sources.names[shard.source], content: String(checksum) })
  }

  if (new Set(copies.map(({ content }) => content)).size === 1) return []
  const contents = copies.map(({ source, content }) => `${source} has ${content}`).join(', ')
  return [
    `the copies of the broadcast table ${table.name} differ: ${contents}; unless it was written during the comparison, give all copies the same rows`,
  ]
}

async function checksumOf(
  sources: MoveSources,
  session: Session,
  { name }: Table,
  shard: Shard,
): Promise<Checksum> {
  const { engine } = sources
  const checksum = new Checksum()
  const columns = (await sources.columnsIn(session, name))
    .filter((column) => !engine.isHiddenKey?.(column))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  if (columns.length === 0) return checksum

  const list = columns.map((column, at) => `${engine.selected(column)} as fenbu_${at}`)
  const statement = statementOf(`select ${list.join(', ')} from ${sources.nameOf(name, shard)}`)
  for await (const { rows } of session.stream(statement, BATCH_ROWS))
    for (const row of rows) checksum.add(engine.canonical ? row.map(engine.canonical) : row)
  return checksum
}
