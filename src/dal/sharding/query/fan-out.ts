import type { SelectQueryNode } from 'kysely'
import { render, type Statement, type Template } from '../../compile/template.ts'
import {
  ast,
  type EngineRules,
  hiddenName,
  type KeyedRow,
  type MergePlan,
  type RawRow,
  rulesOf,
  type Shard,
} from '../../core/index.ts'
import type { Engine } from '../../engines/engine.ts'
import type { RawResult } from '../../engines/raw-result.ts'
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
  const rules = rulesOf(engine.name)
  const compile = (node: SelectQueryNode): Template =>
    engine.compile(node, { sharded, sharesParameters: true })
  const template = compile(withLimit(merge.node, rowsMax))

  // An arm without a limit needs no order, and MariaDB refuses a window function in that of an arm in parentheses.
  const { orderBy: _, ...unordered } = merge.node
  const armTemplate = rules.usesParenthesizedArms && rowsMax === undefined ? compile(unordered) : template

  const unionOf = (suffixes: readonly string[]): Statement => {
    const units = suffixes.map((suffix) => render(armTemplate, () => suffix))
    const arms = units.map(({ sql }, at) =>
      rules.usesParenthesizedArms ? `(${sql})` : `select * from (${sql}) as fenbu_shard_${at}`,
    )
    const order = merge.grouping || merge.order.length === 0 ? '' : ` order by ${orderOf(merge, rules)}`
    const limit = rowsMax === undefined ? '' : ` limit ${rowsMax}`

    return {
      sql: `${arms.join(' union all ')}${order}${limit}`,
      parameters: rules.hasOnlyAnonymousParameters
        ? units.flatMap(({ parameters }) => parameters)
        : template.parameters,
      describe: rules.keepsTypesInUnion
        ? undefined
        : render(compile(withLimit(merge.node, 0)), () => suffixes[0]!),
    }
  }

  const statements = new Map<number, Statement>()
  for (const source of new Set(shards.map((shard) => shard.source))) {
    // In the order in which a schema change reaches them: see `StarColumns`.
    const suffixes = shards
      .filter((shard) => shard.source === source)
      .map(({ suffix }) => suffix)
      .sort((a, b) => Number(a) - Number(b))
    statements.set(source, suffixes.length === 1 ? render(template, () => suffixes[0]!) : unionOf(suffixes))
  }
  return statements
}

function withLimit(node: SelectQueryNode, limit: number | undefined): SelectQueryNode {
  return limit === undefined ? node : { ...node, limit: { kind: 'LimitNode', limit: ast.literal(limit) } }
}

function orderOf({ order }: MergePlan, rules: EngineRules): string {
  const items = order.map(({ term, isDescending, nullsFirst }) => {
    const name = hiddenName(term.operand.value)
    const item = `${name} ${isDescending ? 'desc' : 'asc'}`
    if (!rules.lacksNullsOrder) return `${item} nulls ${nullsFirst ? 'first' : 'last'}`

    const isDefault = nullsFirst === (isDescending === rules.sortsNullAsLargest)
    return isDefault ? item : `${name} is null ${nullsFirst ? 'desc' : 'asc'}, ${item}`
  })
  return items.join(', ')
}

/** The position of a merge in the stream of one source. */
interface Cursor {
  readonly stream: AsyncIterator<RawResult>
  readonly pick: (rows: readonly RawRow[]) => readonly RawRow[]
  /** The current chunk, and the index of its next row. */
  rows: readonly RawRow[]
  at: number
  /** That row with its sort keys, once they were needed. */
  head: KeyedRow | undefined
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
  const cursors = streams.map((stream, index): Cursor => {
    const rows = pick[index]!(first[index]!.rows)
    return { stream, pick: pick[index]!, rows, at: 0, head: undefined }
  })
  const live = new Set(cursors)
  let chunk: RawRow[] = []
  let hasNewRows = true

  for (let taken = 0; taken < offset + limit; taken++) {
    for (const cursor of live) {
      if (cursor.at < cursor.rows.length) continue
      if (await refill(cursor)) hasNewRows = true
      else live.delete(cursor)
    }

    // Ranks hold only among the values that were ranked together.
    if (hasNewRows && (await merge.rank([...live].flatMap(({ rows, at }) => rows.slice(at)))))
      for (const cursor of live) cursor.head = undefined
    hasNewRows = false

    const best = smallestOf(live, merge)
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

/** Fetches the next chunk that has rows. False at the end of the stream. */
async function refill(cursor: Cursor): Promise<boolean> {
  while (cursor.at === cursor.rows.length) {
    const next = await cursor.stream.next()
    if (next.done) return false
    cursor.rows = cursor.pick(next.value.rows)
    cursor.at = 0
  }
  return true
}

/** The cursor whose next row sorts first. Of equal rows, that of the earlier source wins. */
function smallestOf(cursors: Iterable<Cursor>, { merger }: SourceMerge): Cursor | undefined {
  let best: Cursor | undefined
  for (const cursor of cursors) {
    cursor.head ??= merger.keyed(cursor.rows[cursor.at]!)
    if (!best || merger.compare(cursor.head, best.head!) < 0) best = cursor
  }
  return best
}
