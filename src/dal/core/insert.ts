import type * as K from 'kysely'
import { shown } from '../../base/index.ts'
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

export function splitInsert(
  node: K.InsertQueryNode,
  table: ShardedTable,
  key: ColumnInfo,
): Map<Shard, InsertPart> {
  const index = columnIndex(node, table.key)
  if (index < 0 || !is(node.values, 'ValuesNode')) throw keyMissing(table, 'the insert has no such column')
  const rows = node.values.values
  const byShard = new Map<Shard, number[]>()
  rows.forEach((row, position) => {
    const entry = row.kind === 'ValueListNode' ? unwrapRaw(row.values[index]!) : value(row.values[index])
    if (!is(entry, 'ValueNode') || entry.value === null || entry.value === undefined) {
      const given = is(entry, 'ValueNode') ? 'NULL' : isDefault(entry) ? 'no value' : 'an SQL expression'
      throw keyMissing(table, `row ${position + 1} has ${given}`)
    }
    const shard = shardOfValue(entry.value, table, key)
    if (!byShard.has(shard)) byShard.set(shard, [])
    byShard.get(shard)!.push(position)
  })
  const partOf = (positions: readonly number[]): InsertPart => ({
    node:
      byShard.size === 1
        ? node
        : withRows(
            node,
            positions.map((position) => rows[position]!),
          ),
    positions,
  })
  return new Map([...byShard].map(([shard, positions]) => [shard, partOf(positions)]))
}

/** True if every row of the insert has this key. */
export function hasOnlyKey(node: K.InsertQueryNode, key: ColumnInfo, given: unknown): boolean {
  const [index, canonical] = [columnIndex(node, key.name), canonicalKey(given, key)]
  if (canonical === undefined || index < 0 || !is(node.values, 'ValuesNode')) return false
  return node.values.values
    .map((row) => unwrapRaw(rowNodes(row)[index]!))
    .every((entry) => is(entry, 'ValueNode') && canonicalKey(entry.value, key) === canonical)
}

/** The shard in which a row with this key is stored. Fails with `DAL_KEY_INVALID`. */
export function shardOfValue(given: unknown, table: ShardedTable, key: ColumnInfo): Shard {
  const invalid = (problem: string): Error => {
    const text = (given as { toJSON?(): string } | null)?.toJSON?.() ?? given
    return dalError('DAL_KEY_INVALID', `${table.name}.${table.key} is ${shown(text)}: ${problem}`)
  }
  const canonical = canonicalKey(given, key)
  if (canonical === undefined) throw invalid(`a shard key of type ${key.type} must be ${EXPECTED[key.kind]}`)
  const fitted = fittedKey(canonical, key)
  if (fitted === undefined) throw invalid(`it is out of the range of ${key.type}`)
  const shard = table.algorithm.shardOf(fitted)
  if (!shard)
    throw invalid('no shard holds this key; correct it, or extend the layout and run fenbu dal rebalance')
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
  const isListed = columnIndex(node, name) >= 0
  const columns = isListed ? node.columns! : [...(node.columns ?? []), column(name)]
  const index = isListed ? columnIndex(node, name) : columns.length - 1
  let used = 0
  const rows = ((node.values as K.ValuesNode | undefined)?.values.map(rowNodes) ?? [[]]).map(
    (entries): K.ValueListNode => {
      const values = [...entries]
      if (!isListed || isDefault(values[index]!)) values[index] = value(ids[used++])
      return { kind: 'ValueListNode', values }
    },
  )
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
