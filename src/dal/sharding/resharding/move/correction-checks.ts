// The checks of the tables whose placement a rebalance corrects. They run before anything changes, and again behind the fence.
import {
  actualName,
  counterError,
  foreignKeyError,
  keyChangeError,
  type Layout,
  type Shard,
  type ShardedTable,
  type Table,
  uniqueError,
} from '../../../core/index.ts'
import type { Findings } from '../../layout/findings.ts'
import type { TableMove } from '../table-move.ts'
import { existingShards, filledShards } from './corrections.ts'
import type { MoveSources } from './sources.ts'
import { isCounter, readCatalogTable } from './warnings.ts'

/** Adds the reasons for which corrected tables cannot get their placement. Returns the moves whose own table prevents it. */
export async function checkCorrections(
  sources: MoveSources,
  layout: Layout,
  moves: readonly TableMove[],
  problems: Findings,
): Promise<TableMove[]> {
  const corrected = moves.filter(({ isCorrected }) => isCorrected)
  const refused: TableMove[] = []
  for (const move of corrected) {
    const found = await tableProblems(sources, layout, move)
    for (const problem of found) problems.add(problem)
    if (found.length > 0) refused.push(move)
  }

  // The constraints of a plain layout belong to the ORM, and get the warnings of any rebalance.
  if (corrected.length > 0 && !layout.isPlain)
    for (const source of sources.names.keys())
      for (const { message, sql } of await foreignKeyProblems(sources, source, moves))
        problems.add(`in ${sources.names[source]}, ${message}`, sql)
  return refused
}

async function tableProblems(sources: MoveSources, layout: Layout, move: TableMove): Promise<string[]> {
  const { table, old, added } = move
  const labelOf = (shard: Shard): string => sources.labelOf(table.name, shard)

  const existing = await existingShards(sources, table.name, old)
  const [model] = existing
  if (!model)
    return (await existingShards(sources, table.name, added)).map(
      (shard) =>
        `${labelOf(shard)} exists, but is no part of the recorded placement of ${table.name}; drop or rename it`,
    )
  const missing = old.find((shard) => !existing.includes(shard))
  if (missing)
    return [`${labelOf(model)} exists, but ${labelOf(missing)} does not; create the one, or drop the other`]

  const [filled] = mayHaveRows(layout, move) ? [] : await filledShards(sources, table.name, old)
  if (filled) {
    const adopt =
      layout.sources.length === 1 && filled.suffix === ''
        ? `, or remove its entry and then shard it with fenbu dal adopt`
        : ''
    return [
      `${labelOf(filled)} has rows, which would have to move for the configured placement of ${table.name}; keep its placement, or copy the rows to a new table${adopt}`,
    ]
  }

  return table.type === 'sharded' && !layout.isPlain ? definitionProblems(sources, table, model) : []
}

/** False if only an empty table can be corrected in this way. `TableMove` checks the rows of the others. */
function mayHaveRows({ isPlain }: Layout, { table, old, added, removed }: TableMove): boolean {
  if (table.type === 'sharded') return isPlain || old.every(({ suffix }) => suffix !== '')

  const keepsCopy = removed.length < old.length
  const losesOnlySuffix = old.length === 1 && added.some(({ source }) => source === old[0]!.source)
  return keepsCopy || losesOnlySuffix
}

/** Applies the rules of `createTable` for the new key. */
async function definitionProblems(
  sources: MoveSources,
  table: ShardedTable,
  shard: Shard,
): Promise<string[]> {
  const { columns, indexes } = await sources.use(shard.source, (session) =>
    readCatalogTable(sources, session, { table, actual: actualName(table.name, shard), foreignKeys: [] }),
  )
  const key = columns.find(({ name }) => name === table.key)
  if (!key) return [`${table.name} has no column ${table.key}; correct its key, or add the column`]

  // Each insert names the key, and SQLite makes a counter of any integer primary key.
  const counters = columns.filter((column) => column !== key && isCounter(column))
  const errors = [
    key.isGenerated ? keyChangeError(table) : undefined,
    ...counters.map(({ name }) => counterError(table, name)),
    ...indexes.map((index) => (index.isUnique ? uniqueError(table, index.columns) : undefined)),
  ]
  return errors.flatMap((error) => error?.message ?? [])
}

/** Applies the rules of `createTable` to the foreign keys from and to the corrected tables. */
async function foreignKeyProblems(
  sources: MoveSources,
  source: number,
  moves: readonly TableMove[],
): Promise<{ message: string; sql: string | undefined }[]> {
  const isAmong = (name: string, { table }: TableMove, shards: readonly Shard[]): boolean =>
    shards.some((shard) => shard.source === source && actualName(table.name, shard) === name)
  const moveOf = (name: string): TableMove | undefined =>
    moves.find((move) => isAmong(name, move, [...move.old, ...move.added]))
  const tableOf = (name: string): Table => moveOf(name)?.table ?? { type: 'unsharded', name, source }

  const keys = await sources.use(source, (session) => sources.engine.foreignKeys(session))
  return keys.flatMap((key) => {
    const child = moveOf(key.table)
    const parent = moveOf(key.parent)
    if (!child?.isCorrected && !parent?.isCorrected) return []

    const error = foreignKeyError(tableOf(key.table), tableOf(key.parent), key)
    if (error) return { message: error.message, sql: key.dropSql }

    const isParentReplaced =
      parent?.isCorrected && parent.added.length > 0 && isAmong(key.parent, parent, parent.removed)
    if (!isParentReplaced) return []
    const message = `the foreign key from ${tableOf(key.table).name} to ${parent.table.name} refers to an actual table that the new placement replaces; drop it, and create it again afterwards`
    return { message, sql: key.dropSql }
  })
}
