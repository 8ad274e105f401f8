import { setImmediate as nextTick } from 'node:timers/promises'
import { runInNewContext } from 'node:vm'
import { type Call, type ManagementResponse, refused } from './call.ts'
import { type Fields, flag, integer, invalid, toJson } from './json.ts'

const PAGE_SIZE_DEFAULT = 100
const PAGE_SIZE_MAX = 500
/** No record is nested deeper, so the rest of a column's path is ignored. */
const COLUMN_DEPTH_MAX = 32
/** A long list is built over several event-loop iterations, so that clients and Raft heartbeats are not held up. */
const ITEMS_PER_TICK = 1_000
/** Time limit for matching all names against a client's regular expression. */
const REGEX_MS_MAX = 500

/** An item with the values by which it is filtered and sorted. */
interface Row<Item> {
  readonly item: Item
  readonly sortValue: string | number
  readonly vhost: string
  readonly name: string
}

/**
 * Answers with a list, under RabbitMQ's query parameters: `page`, `page_size`, `name`, `use_regex`, `sort`, `sort_reverse` and
 * `columns`. The order is by virtual host and name unless `sort` is given. `identify` returns only these two fields, so that
 * a page of a long list need not describe every item.
 */
export async function list<Item>(
  { query }: Call,
  items: readonly Item[],
  describe: (item: Item) => Fields,
  identify: (item: Item) => Fields = describe,
): Promise<ManagementResponse> {
  const isPaged = query.page !== undefined
  let [page, size] = [1, PAGE_SIZE_DEFAULT]
  try {
    page = integer(query, 'page', page, 1, Number.MAX_SAFE_INTEGER)
    size = integer(query, 'page_size', size, 1, PAGE_SIZE_MAX)
  } catch (error) {
    return refused(400, 'invalid_pagination_parameters', (error as Error).message)
  }
  const sortPath = query.sort ? query.sort.split('.') : undefined
  let rows = await mapInTicks(items, (item): Row<Item> => {
    const record = sortPath ? describe(item) : identify(item)
    const [vhost, name] = [String(record['vhost'] ?? ''), String(record['name'] ?? '')]
    return { item, sortValue: sortPath ? valueAt(record, sortPath) : 0, vhost, name }
  })
  if (query.name) rows = named(rows, query.name, flag(query, 'use_regex', false))
  rows.sort(
    (a, b) => compare(a.sortValue, b.sortValue) || compare(a.vhost, b.vhost) || compare(a.name, b.name),
  )
  if (flag(query, 'sort_reverse', false)) rows.reverse()
  const pages = Math.ceil(rows.length / size)
  if (page > Math.max(1, pages)) return refused(400, 'page_out_of_range', `page ${page} of ${pages}`)
  const shown = isPaged ? rows.slice((page - 1) * size, page * size) : rows
  const project =
    query.columns && projection(query.columns.split(',').map((column) => column.split('.', COLUMN_DEPTH_MAX)))
  const texts = await mapInTicks(shown, ({ item }) =>
    toJson(project ? project(describe(item)) : describe(item)),
  )
  if (!isPaged) return { status: 200, body: `[${texts.join()}]` }
  const counts = toJson({
    filtered_count: rows.length,
    item_count: shown.length,
    page,
    page_count: pages,
    page_size: size,
    total_count: items.length,
  })
  return { status: 200, body: `${counts.slice(0, -1)},"items":[${texts.join()}]}` }
}

/** Returns a function that keeps the fields at these paths, such as `['message_stats', 'ack']`. */
function projection(columns: readonly (readonly string[])[]): (record: Fields) => Fields {
  const byKey = new Map<string, ((record: Fields) => Fields) | 'whole'>()
  for (const key of new Set(columns.map(([first]) => first!))) {
    const inner = columns.filter(([first]) => first === key).map((column) => column.slice(1))
    byKey.set(key, inner.some((rest) => rest.length === 0) ? 'whole' : projection(inner))
  }
  return (record) => {
    const kept: [string, unknown][] = []
    for (const key in record) {
      const [inner, value] = [byKey.get(key), record[key]]
      if (inner === undefined) continue
      kept.push([
        key,
        inner === 'whole' || typeof value !== 'object' || value === null ? value : inner(asFields(value)),
      ])
    }
    return Object.fromEntries(kept)
  }
}

async function mapInTicks<Item, Result>(
  items: readonly Item[],
  convert: (item: Item) => Result,
): Promise<Result[]> {
  const results: Result[] = []
  for (const item of items) if (results.push(convert(item)) % ITEMS_PER_TICK === 0) await nextTick()
  return results
}

function named<Item>(rows: Row<Item>[], name: string, isRegex: boolean): Row<Item>[] {
  const names = rows.map((row) => row.name)
  if (!isRegex) return rows.filter((_, index) => names[index]!.toLowerCase().includes(name.toLowerCase()))
  try {
    const context = { names, pattern: new RegExp(name, 'i') }
    const code = '((pattern) => names.map((name) => pattern.test(name)))(pattern)'
    const matches: boolean[] = runInNewContext(code, context, { timeout: REGEX_MS_MAX })
    return rows.filter((_, index) => matches[index])
  } catch {
    throw invalid(
      `'name' is not a valid regular expression, or matching it took more than ${REGEX_MS_MAX} ms`,
    )
  }
}

function compare(a: string | number, b: string | number): number {
  return a === b ? 0 : a < b ? -1 : 1
}

function valueAt(record: Fields, path: readonly string[]): string | number {
  let value: unknown = record
  for (const key of path)
    value = typeof value === 'object' && value !== null ? asFields(value)[key] : undefined
  return typeof value === 'number' || typeof value === 'string' ? value : Number(value === true)
}

function asFields(value: object): Fields {
  return value instanceof Map ? Object.fromEntries(value) : (value as Fields)
}
