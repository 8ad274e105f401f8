import { isUtf8 } from 'node:buffer'
import { sqlSpans } from '../../../../platform/base/index.ts'
import type { ColumnInfo, RawValue } from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import { tableExists } from '../../layout/own-tables.ts'
import {
  FENCE,
  FENCED,
  failed,
  foreignKeysOf,
  indexesOf,
  type MoveEngine,
  runAll,
  textRows,
  triggersOf,
} from './engine.ts'

/** A step that exists only inside the transactions of the cleanup, which no other connection can see. */
const PASS = `'move/pass'`

/** Without the triggers of the fence and of `fenbu/transaction`. */
const OBJECTS = `select tbl_name, name, type, sql from sqlite_schema
where sql is not null and not (type = 'trigger' and name glob 'fenbu_*') order by rowid`

const FOREIGN_KEYS = `select t.name, k.id, k."from", k."table",
  coalesce(k."to", (select name from pragma_table_info(k."table") where pk = k.seq + 1)), k.on_update, k.on_delete
from sqlite_schema t, pragma_foreign_key_list(t.name) k where t.type = 'table'`

/** An INTEGER PRIMARY KEY has no index of its own. */
const INDEXES = `select l.name as index_name, cast(l."unique" as text) as is_unique, coalesce(i.name, 'expression') as part,
  iif(l.partial, null, i.name) as lookup
from pragma_index_list(?) l, pragma_index_info(l.name) i
union all select '', '1', name, name from pragma_table_info(?)
where pk and not exists (select 1 from pragma_index_list(?) where origin = 'pk')`

const quote = (name: string): string => quoted('sqlite', name)

export const sqliteMoves: MoveEngine = {
  alwaysChecksForeignKeys: false,
  listsPreparedOfServer: false,
  hasClientLock: true,
  exactTextType: 'text',
  emptySql: 'delete from',

  selected,
  selectedKey: selected,
  canonical,
  keyOf: (key) => (typeof key !== 'string' ? key : key[0] === 'i' ? key.slice(1) : String(bytesOf(key))),

  async withSettings(session, action) {
    await runAll(session, ['pragma foreign_keys = off', 'pragma ignore_check_constraints = on'])
    return action()
  },

  /** A writer holds the lock that the fence needs. A reader keeps its snapshot, and cannot write once that is outdated. */
  openTransactions: async () => new Map(),

  async preparedTransactions(session) {
    if (!(await tableExists(session, 'fenbu_prepared'))) return []
    const [branch] = await textRows(session, 'select * from fenbu_prepared')
    return branch ? [branch[1] ?? ''] : []
  },

  /** A file has no privileges. */
  checkPrivileges: async () => {},

  fence: (session, table) =>
    session.atomically(() =>
      runAll(
        session,
        ['insert', 'update', 'delete'].map(
          (
            event,
          ) => `create trigger if not exists ${quote(`${FENCE}_${event}_${table}`)} before ${event} on ${quote(table)}
          when not exists (select 1 from fenbu_step where step = ${PASS}) begin select raise(abort, '${FENCED}'); end`,
        ),
      ),
    ),

  async unfence(session) {
    const sql = `select name from sqlite_schema where type = 'trigger' and name glob '${FENCE}_*'`
    const drops = (await textRows(session, sql)).map(([name]) => `drop trigger ${quote(name!)}`)
    if (drops.length > 0) await session.atomically(() => runAll(session, drops))
  },

  deleteKeys: (session, { table, column, keys }) =>
    session.atomically(async () => {
      const parameters: unknown[] = []
      const list = keys.map((key) => expressionOf(key, parameters)).join(', ')
      await runAll(session, [`insert into fenbu_step values (${PASS}, '')`])
      await session.query({
        sql: `delete from ${quote(table)} where ${quote(column.name)} in (${list})`,
        parameters,
      })
      await runAll(session, [`delete from fenbu_step where step = ${PASS}`])
    }),

  foreignKeys: async (session) => foreignKeysOf(await textRows(session, FOREIGN_KEYS)),
  indexesOf: async (session, table) => indexesOf(await textRows(session, INDEXES, table, table, table)),
  dropIndexSql: (_, index) => `drop index ${quote(index)}`,

  async triggers(session) {
    const triggers = (await textRows(session, OBJECTS)).filter(([, , type]) => type === 'trigger')
    const eventOf = (sql: string): string =>
      wordsOf(sql).find((word) => /^(?:insert|update|delete)$/.test(word))!
    return triggersOf(
      triggers.map(([table, name, , sql]) => [table!, name!, eventOf(sql!), `drop trigger ${quote(name!)}`]),
    )
  },

  async dependentsOf(session, table) {
    const isNamed = (word: string): boolean => [word, word.slice(1, -1)].includes(table.toLowerCase())
    return (await textRows(session, OBJECTS))
      .filter(([, , type, sql]) => type === 'view' && wordsOf(sql!).some(isNamed))
      .map(([, name]) => ({ description: `view ${name}`, dropSql: `drop view if exists ${quote(name!)}` }))
  },

  async definitionOf(session, table) {
    const [own, ...objects] = (await textRows(session, OBJECTS)).filter(
      ([owner]) => owner!.toLowerCase() === table.toLowerCase(),
    )
    return {
      create: [own![3]!],
      complete: [...objects.map(([, , , sql]) => sql!), ...(await counterOf(session, table))],
      foreignKeys: [],
      names: objects.map(([, name]) => name!),
      obstacle: /^CREATE TABLE/.test(own![3]!) ? undefined : 'is no plain table',
      refusedRows: [],
    }
  },

  async insert(session, table, columns, rows) {
    const parameters: unknown[] = []
    const tuples = rows.map((row) => `(${row.map((value) => expressionOf(value, parameters)).join(', ')})`)
    const names = columns.map(({ name }) => quote(name)).join(', ')
    // OR ABORT overrides a conflict clause of the table, which would skip or replace rows.
    await session.query({
      sql: `insert or abort into ${quote(table)} (${names}) values ${tuples.join(', ')}`,
      parameters,
    })
  },
}

/** Drivers confuse the integer 1 with the real 1.0, and cut or repair text. So only a real is selected as itself; the rest is tagged text. */
function selected({ name }: ColumnInfo): string {
  const column = quote(name)
  return `case typeof(${column}) when 'integer' then 'i' || ${column} when 'blob' then 'b' || hex(${column})
    when 'text' then case hex('a') when '61' then 't' when '6100' then 'L' else 'B' end || hex(${column}) else ${column} end`
}

/** Converts the text of a file in UTF-16, little-endian or big-endian, to UTF-8. */
function canonical(value: RawValue): RawValue {
  if (typeof value !== 'string' || (value[0] !== 'L' && value[0] !== 'B')) return value
  const text = (value[0] === 'L' ? bytesOf(value) : bytesOf(value).swap16()).toString('utf16le')
  if (/\p{Surrogate}/u.test(text))
    throw failed(`the text x'${value.slice(1, 65)}' is not valid UTF-16; change its row first`)
  return `t${Buffer.from(text).toString('hex').toUpperCase()}`
}

function expressionOf(value: RawValue, parameters: unknown[]): string {
  if (value === null) return 'null'
  if (Object.is(value, -0)) return '-0.0'
  if (value === 't' || value === 'b') return value === 't' ? `''` : `x''`
  if (typeof value === 'string' && value[0] === 'i') return value.slice(1)
  const bytes = typeof value === 'string' ? bytesOf(value) : undefined
  // SQLite converts only a string to the encoding of the file.
  const isString = bytes && (value as string)[0] === 't' && isUtf8(bytes) && !bytes.includes(0)
  parameters.push(isString ? bytes.toString() : (bytes ?? value))
  return `cast(? as ${typeof value !== 'string' ? 'real' : value[0] === 't' ? 'text' : 'blob'})`
}

function bytesOf(tagged: string): Buffer {
  return Buffer.from(tagged.slice(1), 'hex')
}

/** The keywords and the quoted and unquoted names of a definition, in lower case. */
function wordsOf(sql: string): string[] {
  return sqlSpans(sql, 'sqlite').flatMap(({ kind, start, end }) => {
    const span = sql.slice(start, end).toLowerCase()
    if (kind === 'identifier') return [span]
    return kind === 'code' ? (span.match(/[\w$]+/g) ?? []) : []
  })
}

/** The statements that set an AUTOINCREMENT counter, which may be above the highest row. */
async function counterOf(session: Session, table: string): Promise<string[]> {
  if (!(await tableExists(session, 'sqlite_sequence'))) return []
  const sql = 'select quote(name), cast(seq as text) from sqlite_sequence where name = ?'
  return (await textRows(session, sql, table)).flatMap(([name, last]) => [
    `delete from sqlite_sequence where name = ${name}`,
    `insert into sqlite_sequence values (${name}, ${last})`,
  ])
}
