// MySQL commits each DDL statement by itself, but applies each one atomically. So an adoption first renames the indexes and
// constraints of each table, which the running application does not notice. Then one RENAME TABLE gives all tables their new
// names and puts the record in place.
import { ast } from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import { createOwnTable, run } from '../../layout/own-tables.ts'
import { runAll, textRows } from '../move/engine.ts'
import { mysqlMoves } from '../move/mysql.ts'
import { createStatementOf } from '../move/mysql-create-table.ts'
import type { AdoptEngine } from './engine.ts'

/** The table that holds the new record until the rename, and the old record afterwards. */
const STAGED = 'fenbu_layout_staged'
const SWAP = 'fenbu_layout_swap'
const DROP_STAGED = `drop table if exists ${STAGED}`

/** A foreign key or a check in SHOW CREATE TABLE: its name and its definition. */
const CONSTRAINT = /^ {2}CONSTRAINT `((?:[^`]|``)*)` (.*?),?$/gm

const quote = (name: string): string => quoted('mysql', name)

export const mysqlAdoption: AdoptEngine = {
  migrationLockSql: `select 1 from dual where is_used_lock(concat('fenbu.', sha2(database(), 224)))`,

  async dropCounterSql(session, table, column) {
    const lines = (await createStatementOf(session, table)).split('\n')
    const definition = lines.find((line) => line.startsWith(`  ${quote(column)} `)) ?? ''
    // MariaDB's sequences are defaults.
    if (!definition.includes(' AUTO_INCREMENT'))
      return `alter table ${quote(table)} alter column ${quote(column)} drop default`

    // The server refuses to modify a column that a foreign key refers to.
    const plain = definition.replace(' AUTO_INCREMENT', '').replace(/,$/, '').trim()
    return `set foreign_key_checks = 0; alter table ${quote(table)} modify ${plain}`
  },

  async addKeySql(session, { name, key }, index) {
    const start = index === 'PRIMARY' ? 'PRIMARY KEY (' : `UNIQUE KEY ${quote(index)} (`
    const lines = (await createStatementOf(session, name)).split('\n').map((line) => line.trim())
    const rest = lines
      .find((line) => line.startsWith(start))
      ?.slice(start.length)
      .replace(/,$/, '')

    // The server refuses to leave a foreign key without an index, so a plain one takes the place of the old one.
    return (
      rest &&
      `alter table ${quote(name)} drop index ${quote(index)}, add ${start}${quote(key)}, ${rest}, add index (${rest}`
    )
  },

  async namesOf(session, table, suffix) {
    const indexes = await renamedIndexesOf(session, table)
    const constraints = await renamedConstraintsOf(session, table)
    const names = [...new Set([...indexes, ...constraints.keys()])].sort()

    // An earlier run was interrupted after it had renamed these.
    const end = `_${suffix}`
    if (names.every((name) => name.endsWith(end)))
      return names.map((name) => ({ from: name.slice(0, -end.length), to: name }))
    return names.map((name) => ({ from: name, to: name + end }))
  },

  /** The names of foreign keys, and on MySQL of checks, are unique within the database. */
  async isTaken(session, table, name) {
    const sql = `select 1 from information_schema.table_constraints
      where table_schema = database() and table_name <> ? and constraint_name = ? and constraint_type = 'FOREIGN KEY'`
    return (await session.scalar(sql, table, name)) !== undefined
  },

  /** RENAME TABLE cannot run under these locks in MariaDB, so they are released at once. */
  lock: (session, tables) =>
    runAll(session, [
      `lock tables ${tables.map((table) => `${quote(table)} write`).join(', ')}`,
      'unlock tables',
    ]),

  async renameParts(session, table, renames) {
    const indexes = await renamedIndexesOf(session, table)
    const constraints = await renamedConstraintsOf(session, table)
    // An earlier run has renamed them, if an old name is gone.
    if (renames.some(({ from }) => !indexes.includes(from) && !constraints.has(from))) return

    const changes = renames.flatMap(({ from, to }) => {
      const ofIndex = indexes.includes(from) ? [`rename index ${quote(from)} to ${quote(to)}`] : []
      const definition = constraints.get(from)
      if (!definition) return ofIndex

      // A constraint cannot be renamed. With `foreign_key_checks = 0`, a foreign key is added without reading a row.
      const kind = definition.startsWith('FOREIGN KEY') ? 'foreign key' : 'constraint'
      return [...ofIndex, `drop ${kind} ${quote(from)}`, `add constraint ${quote(to)} ${definition}`]
    })
    if (changes.length > 0) await runAll(session, [`alter table ${quote(table)} ${changes.join(', ')}`])
  },

  async commit(session, tables, _old, record) {
    await createOwnTable(session, 'fenbu_layout')
    await runAll(session, [DROP_STAGED, `create table ${STAGED} like fenbu_layout`])
    await run(session, ast.raw([`insert into ${STAGED} values (1, `, ')'], ast.value(JSON.stringify(record))))

    const renames = [
      ...tables.map(({ from, to }) => `${quote(from)} to ${quote(to)}`),
      `fenbu_layout to ${SWAP}`,
      `${STAGED} to fenbu_layout`,
      `${SWAP} to ${STAGED}`,
    ]
    await runAll(session, [`rename table ${renames.join(', ')}`])
  },

  cleanUp: (session) => runAll(session, [DROP_STAGED]),
}

/** The primary key, and an index that the server has named after its column, have the same name in each actual table. */
async function renamedIndexesOf(session: Session, table: string): Promise<string[]> {
  const sql =
    'select column_name from information_schema.columns where table_schema = database() and table_name = ?'
  const kept = ['PRIMARY', ...(await textRows(session, sql, table)).flat()]
  const indexes = await mysqlMoves.indexesOf(session, table)
  return indexes.map(({ name }) => name).filter((name) => !kept.includes(name))
}

/** Definitions by name. The server itself renames those that it has named after the table. */
async function renamedConstraintsOf(session: Session, table: string): Promise<Map<string, string>> {
  const constraints = new Map<string, string>()
  for (const [, escaped = '', definition = ''] of (await createStatementOf(session, table)).matchAll(
    CONSTRAINT,
  )) {
    const name = escaped.replaceAll('``', '`')
    const isDerived = name.startsWith(table) && /^_(?:ibfk|chk)_\d+$/.test(name.slice(table.length))
    if (!isDerived) constraints.set(name, definition)
  }
  return constraints
}
