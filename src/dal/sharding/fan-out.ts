import type { SelectQueryNode } from 'kysely'
import { render, type Statement } from '../compile/template.ts'
import { ast, hiddenName, type KeyedRow, type MergePlan, type RawRow, type Shard } from '../core/index.ts'
import type { Engine } from '../engines/engine.ts'
import type { RawResult } from '../engines/raw-result.ts'
import type { SourceMerge } from './source-merge.ts'

/**
 * One statement for each source. The actual tables of a source are joined by UNION ALL, which gives them one snapshot and
 * one round trip. `rowsMax` limits the rows of each statement.
 */
export function fanOutStatements(
  engine: Engine,
  sharded: ReadonlySet<string>,
  shards: readonly Shard[],
  merge: MergePlan,
  rowsMax: number | undefined,
): Map<number, Statement> {
  const compile = (limit: number | undefined) => {
    const node: SelectQueryNode =
      limit === undefined
        ? merge.node
        : { ...merge.node, limit: { kind: 'LimitNode', limit: ast.literal(limit) } }
    return engine.compile(node, { sharded, sharesParameters: true })
  }
  const template = compile(rowsMax)
  const isMysql = engine.name === 'mysql'
  // An arm without a limit needs no order, and MariaDB refuses a window function there.
  const { orderBy: _, ...unordered } = merge.node
  const armTemplate =
    isMysql && rowsMax === undefined
      ? engine.compile(unordered, { sharded, sharesParameters: true })
      : template
  const statements = new Map<number, Statement>()
  for (const source of new Set(shards.map((shard) => shard.source))) {
    // In the order in which a schema change reaches them: see `StarColumns`.
    const own = shards
      .filter((shard) => shard.source === source)
      .sort((a, b) => Number(a.suffix) - Number(b.suffix))
    const units = own.map(({ suffix }) => render(own.length > 1 ? armTemplate : template, () => suffix))
    if (units.length === 1) {
      statements.set(source, units[0]!)
      continue
    }
    const arms = units.map(({ sql }, at) =>
      isMysql ? `(${sql})` : `select * from (${sql}) as fenbu_shard_${at}`,
    )
    const order = merge.grouping || merge.order.length === 0 ? '' : ` order by ${orderOf(merge, isMysql)}`
    statements.set(source, {
      sql: `${arms.join(' union all ')}${order}${rowsMax === undefined ? '' : ` limit ${rowsMax}`}`,
      parameters: isMysql ? units.flatMap(({ parameters }) => parameters) : template.parameters,
      describe: engine.name === 'postgres' ? undefined : render(compile(0), () => own[0]!.suffix),
    })
  }
  return statements
}

function orderOf({ order }: MergePlan, isMysql: boolean): string {
  const items = order.map(({ term, isDescending, nullsFirst }) => {
    const name = hiddenName(term.operand.value)
    const item = `${name} ${isDescending ? 'desc' : 'asc'}`
    if (!isMysql) return `${item} nulls ${nullsFirst ? 'first' : 'last'}`
    return nullsFirst === !isDescending ? item : `${name} is null ${nullsFirst ? 'desc' : 'asc'}, ${item}`
  })
  return items.join(', ')
}

/** Merges sorted streams, holding one chunk of each. `first` has the first chunk of each stream, and `pick` its projection. */
export async function* mergeStreams(
  streams: readonly AsyncIterator<RawResult>[],
  first: readonly RawResult[],
  pick: readonly ((rows: readonly RawRow[]) => readonly RawRow[])[],
  merge: SourceMerge,
  { offset, limit = Infinity }: MergePlan,
  size: number,
): AsyncGenerator<readonly RawRow[]> {
  const cursors = streams.map((stream, index) => ({
    stream,
    pick: pick[index]!,
    rows: pick[index]!(first[index]!.rows),
    at: 0,
    head: undefined as KeyedRow | undefined,
  }))
  const live = new Set(cursors)
  const { merger } = merge
  let chunk: RawRow[] = []
  let hasNewRows = true
  for (let taken = 0; taken < offset + limit; taken++) {
    for (const cursor of live)
      while (cursor.at === cursor.rows.length && live.has(cursor)) {
        const next = await cursor.stream.next()
        if (next.done) live.delete(cursor)
        else [cursor.rows, cursor.at, hasNewRows] = [cursor.pick(next.value.rows), 0, true]
      }
    // Ranks hold only among the values that were ranked together.
    if (hasNewRows && (await merge.rank([...live].flatMap(({ rows, at }) => rows.slice(at)))))
      for (const cursor of live) cursor.head = undefined
    hasNewRows = false
    let best: (typeof cursors)[number] | undefined
    for (const cursor of live) {
      cursor.head ??= merger.keyed(cursor.rows[cursor.at]!)
      if (!best || merger.compare(cursor.head, best.head!) < 0) best = cursor
    }
    if (!best) break
    if (taken >= offset) chunk.push(best.head!.row)
    best.head = undefined
    best.at++
    if (chunk.length < size) continue
    yield chunk
    chunk = []
  }
  yield chunk
}
