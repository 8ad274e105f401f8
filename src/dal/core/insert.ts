import type * as K from 'kysely'
import { quoting, shown } from '../../platform/base/index.ts'
import type { Shard } from './algorithms.ts'
import { column, is, type Node, rowNodes, unwrapRaw, value } from './ast.ts'
import type { ColumnInfo } from './catalog.ts'
import { dalError } from './errors.ts'
import { canonicalKey, fittedKey } from './keys.ts'
import type { ShardedTable } from './layout.ts'

/** The rows of a batch insert that belong to one shard. */
export interface InsertPart {
  readonly node: K.InsertQueryNode
  /** The index of each row in the batch. */
  readonly positions: readonly number[]
}

/** Divides the rows of an insert by their shards. Fails if a row has no key, or one that is not a value. */
export function splitInsert(
  node: K.InsertQueryNode,
  table: ShardedTable,
  key: ColumnInfo,
): Map<Shard, InsertPart> {
  const index = columnIndex(node, table.key)
  if (index < 0 || !is(node.values, 'ValuesNode')) throw keyMissing(table, 'the insert has no such column')
  const rows = node.values.values

  const byShard = new Map<Shard, { rows: K.ValuesItemNode[]; positions: number[] }>()
  rows.forEach((row, position) => {
    const entry = entryOf(row, index)
    if (!is(entry, 'ValueNode') || entry.value === null || entry.value === undefined)
      throw keyMissing(table, `row ${position + 1} has ${describeMissingKey(entry)}`)

    if (node.orAction?.action === 'ignore') checkCharacters(entry.value, table, key)
    const shard = shardOfValue(entry.value, table, key)
    const part = byShard.get(shard) ?? { rows: [], positions: [] }
    part.rows.push(row)
    part.positions.push(position)
    byShard.set(shard, part)
  })

  // An insert for one shard keeps its node, so that it need not be compiled again.
  const parts = new Map<Shard, InsertPart>()
  for (const [shard, { rows, positions }] of byShard)
    parts.set(shard, { node: byShard.size === 1 ? node : withRows(node, rows), positions })
  return parts
}

/** Refuses a key that INSERT IGNORE may store with other characters, and so in the wrong shard. */
function checkCharacters(given: unknown, { name, key }: ShardedTable, { characterSet }: ColumnInfo): void {
  if (characterSet === undefined || /^(?:utf8mb4|utf16|utf16le|utf32)$/.test(characterSet)) return
  const mayLack = /^(?:utf8|ucs2)/.test(characterSet) ? /[\u{10000}-\u{10ffff}]/u : /\P{ASCII}/u
  if (typeof given === 'string' && mayLack.test(given))
    throw dalError(
      'DAL_KEY_INVALID',
      `${name}.${key} has a character that ${characterSet} may lack, and INSERT IGNORE would replace it; use onConflict with doNothing(), or give the column utf8mb4_bin`,
    )
}

function describeMissingKey(entry: Node): string {
  if (is(entry, 'ValueNode')) return 'NULL'
  return isDefault(entry) ? 'no value' : 'an SQL expression'
}

/** True if every row of the insert has this key. */
export function hasOnlyKey(node: K.InsertQueryNode, key: ColumnInfo, given: unknown): boolean {
  const canonical = canonicalKey(given, key)
  if (canonical === undefined || columnIndex(node, key.name) < 0 || !is(node.values, 'ValuesNode'))
    return false
  return entriesOf(node, key.name).every(
    (entry) => is(entry, 'ValueNode') && canonicalKey(entry.value, key) === canonical,
  )
}

/** The entry of each row of VALUES for a column. Empty if the insert has no VALUES, or does not list the column. */
export function entriesOf(node: K.InsertQueryNode, name: string): Node[] {
  const index = columnIndex(node, name)
  if (index < 0 || !is(node.values, 'ValuesNode')) return []
  return node.values.values.map((row) => entryOf(row, index))
}

function entryOf(row: K.ValuesItemNode, index: number): Node {
  return row.kind === 'ValueListNode' ? unwrapRaw(row.values[index]!) : value(row.values[index])
}

/** The shard in which a row with this key is stored. Fails with `DAL_KEY_INVALID`. */
export function shardOfValue(given: unknown, table: ShardedTable, key: ColumnInfo): Shard {
  const invalid = (problem: string): Error => {
    const text = (given as { toJSON?(): string } | null)?.toJSON?.() ?? given
    const quotation = `is ${shown(text)}`
    return quoting(dalError('DAL_KEY_INVALID', `${table.name}.${table.key} ${quotation}: ${problem}`), [
      quotation,
    ])
  }

  const canonical = canonicalKey(given, key)
  if (canonical === undefined) {
    const isLocal = key.kind === 'time' && key.utcOffsetMs
    const expected = isLocal ? "a Date or a local time such as '2026-01-31 08:00:00'" : EXPECTED[key.kind]
    throw invalid(`a shard key of type ${key.type} must be ${expected}`)
  }
  const fitted = fittedKey(canonical, key)
  if (fitted === undefined) throw invalid(`it is out of the range of ${key.type}`)
  const shard = table.algorithm.shardOf(fitted)
  if (!shard)
    throw invalid(
      'no shard holds this key; correct it, or extend the layout and run fenbu dal rebalance, or for later periods fenbu dal extend',
    )

  // A `datetime(0)` rounds 23:59:59.600 on the last day of a month into the next month.
  if (key.precision !== undefined && key.precision < 3) {
    const stepMs = 10 ** (3 - key.precision)
    if (table.algorithm.shardOf(String(Math.round(Number(canonical) / stepMs) * stepMs)) !== shard)
      throw invalid(`${key.type} may round it into the next shard; round it first, or store milliseconds`)
  }
  return shard
}

const EXPECTED: Readonly<Record<string, string>> = {
  integer: 'a safe integer, a bigint or a string of digits',
  text: 'a string',
  uuid: 'a UUID with hyphens',
  time: 'a Date or an ISO string in UTC',
  instant: 'a Date or an ISO string that ends in Z',
}

/** The number of rows that leave a column to its default. */
export function countDefaults(node: K.InsertQueryNode, name: string): number {
  if (!is(node.values, 'ValuesNode')) return node.defaultValues || columnIndex(node, name) < 0 ? 1 : 0
  const index = columnIndex(node, name)
  const lacks = (row: K.ValuesItemNode): boolean =>
    row.kind === 'ValueListNode' && isDefault(row.values[index]!)
  return index < 0 ? node.values.values.length : node.values.values.filter(lacks).length
}

/** The insert with the next of `ids` wherever a row leaves the column to its default. */
export function withIds(node: K.InsertQueryNode, name: string, ids: readonly unknown[]): K.InsertQueryNode {
  const listed = node.columns ?? []
  const isListed = columnIndex(node, name) >= 0
  const columns = isListed ? listed : [...listed, column(name)]
  const index = isListed ? columnIndex(node, name) : listed.length

  // DEFAULT VALUES is one row without entries.
  const givenRows = (node.values as K.ValuesNode | undefined)?.values.map(rowNodes) ?? [[]]
  let used = 0
  const rows = givenRows.map((entries): K.ValueListNode => {
    const values = [...entries]
    if (!isListed || isDefault(values[index]!)) values[index] = value(ids[used++])
    return { kind: 'ValueListNode', values }
  })
  return withRows({ ...node, columns, defaultValues: false }, rows)
}

export function withRows(node: K.InsertQueryNode, rows: readonly K.ValuesItemNode[]): K.InsertQueryNode {
  const values: K.ValuesNode = { kind: 'ValuesNode', values: rows }
  return { ...node, values }
}

export function columnIndex({ columns = [] }: K.InsertQueryNode, name: string): number {
  return columns.findIndex((each) => each.column.name === name)
}

export function isDefault(node: Node): boolean {
  return node.kind === 'DefaultInsertValueNode'
}

function keyMissing({ name, key }: ShardedTable, problem: string): Error {
  return dalError(
    'DAL_KEY_MISSING',
    `${name} is sharded by ${key}, but ${problem}; give ${key} as a value in every row`,
  )
}
