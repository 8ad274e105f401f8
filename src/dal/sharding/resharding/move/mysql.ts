import { createHash, randomUUID } from 'node:crypto'
import { sleep } from '../../../../platform/base/index.ts'
import { nodeTimers } from '../../../../platform/host/index.ts'
import { mysqlGrants, mysqlPrivilegesIn } from '../../../../sql/connection/index.ts'
import { rethrowXaRecoverError } from '../../../../sql/index.ts'
import { statementOf } from '../../../compile/template.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import {
  checkAction,
  checkPrivilege,
  type Definition,
  FENCE,
  FENCED,
  failed,
  foreignKeysOf,
  GUARD,
  type Index,
  indexesOf,
  LOCK_ATTEMPT_SECONDS,
  type MoveEngine,
  PROBE,
  runAll,
  textRows,
  triggersOf,
} from './engine.ts'
import { createStatementOf, literalOf } from './mysql-create-table.ts'

/** Not strict, so that values which an earlier mode let in, such as zero dates, are accepted. The checksums catch any change. */
const SQL_MODE = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION'
/** MariaDB runs `M!` comments and skips those for MySQL 5.7 and later. */
const SET = `set sql_mode = '${SQL_MODE}', autocommit = 1, foreign_key_checks = 0, sql_safe_updates = 0, sql_quote_show_create = 1,
  sql_select_limit = 18446744073709551615, max_join_size = 18446744073709551615, net_write_timeout = 3600, wait_timeout = 31536000,
  lock_wait_timeout = ${LOCK_ATTEMPT_SECONDS}, innodb_lock_wait_timeout = ${LOCK_ATTEMPT_SECONDS}, @fenbu_rebalance = 1
  /*M! , max_statement_time = 0, check_constraint_checks = 0, idle_transaction_timeout = 0, idle_readonly_transaction_timeout = 0,
  idle_write_transaction_timeout = 0 */ /*!50708 , max_execution_time = 0 */`

/** InnoDB refreshes `innodb_trx` only if no session has read it for 100 ms. */
const REFRESH_MS = 110
const REFRESH_ATTEMPTS_MAX = 100
/** A longer value is sent in pieces, because its hexadecimal form could exceed `max_allowed_packet`. */
const LITERAL_BYTES_MAX = 256 << 10
const LABELED = /^(?:enum|set)\b/

const OPEN = `concat(p.id, '/', t.trx_started), concat('connection ', p.id, ' of ', p.user, '@', p.host, ', open since ', t.trx_started),
  p.id = connection_id(), t.trx_query
from information_schema.innodb_trx t join information_schema.processlist p on p.id = t.trx_mysql_thread_id where p.db = database()`

const FOREIGN_KEYS = `select if(k.table_schema = database(), k.table_name, concat(k.table_schema, '.', k.table_name)),
  k.constraint_name, k.column_name,
  if(k.referenced_table_schema = database(), k.referenced_table_name, concat(k.referenced_table_schema, '.', k.referenced_table_name)),
  k.referenced_column_name, r.update_rule, r.delete_rule
from information_schema.key_column_usage k
  left join (select distinct table_name, constraint_name, update_rule, delete_rule from information_schema.referential_constraints
    where constraint_schema = database()) r
  on k.table_schema = database() and r.table_name = k.table_name and r.constraint_name = k.constraint_name
where k.referenced_table_name is not null and database() in (k.table_schema, k.referenced_table_schema)
order by k.ordinal_position`

const TRIGGERS = `select event_object_table, trigger_name, event_manipulation, action_timing, definer from information_schema.triggers
where trigger_schema = database() order by action_order`

const NAMES = `select constraint_name from information_schema.table_constraints
where table_schema = database() and table_name = ? and constraint_name <> 'PRIMARY'
union select index_name from information_schema.statistics where table_schema = database() and table_name = ? and index_name <> 'PRIMARY'`

/** All columns, because MySQL and MariaDB have different ones for an index that the optimizer must not use. */
const INDEXES = `select * from information_schema.statistics where table_schema = database() and table_name = ?
order by index_name, seq_in_index`
/** The longest prefix that every row format can index, in characters of utf8mb4. */
const PREFIX_LENGTH_MAX = 191

const DROP_PROBE = `drop table if exists ${PROBE}`

const quote = (name: string): string => quoted('mysql', name)
const isFence = ([, name]: readonly string[]): boolean => name!.startsWith(FENCE)
const isOfFenbu = (row: readonly string[]): boolean => isFence(row) || row[1]!.startsWith(GUARD)

export const mysqlMoves: MoveEngine = {
  alwaysChecksForeignKeys: false,
  listsPreparedOfServer: true,
  hasClientLock: false,
  exactTextType: 'binary',
  emptySql: 'truncate table',

  definitionOf,
  selectedKey: ({ name }) => quote(name),
  keyOf: (selected) => selected,

  /**
   * MySQL prints a FLOAT with six digits, and a DOUBLE exactly. Not all text survives a conversion to UTF-8 and back.
   * An invalid ENUM and an empty SET read like the label '', so `insert` uses the number. The label is for the checksum.
   */
  selected({ name, type }) {
    if (LABELED.test(type)) return `concat(cast(${quote(name)} as unsigned), ' ', ${quote(name)})`
    if (type.startsWith('float')) return `${quote(name)} * 1e0`
    return /^\w*(?:char|text)\b/.test(type) ? `cast(${quote(name)} as binary)` : quote(name)
  },

  async withSettings(session, action) {
    await runAll(session, [SET])
    return action()
  },

  /** The list is current if it shows this very query, in a transaction that was started for that purpose. */
  async openTransactions(session) {
    for (let attempt = 0; attempt < REFRESH_ATTEMPTS_MAX; attempt++) {
      const nonce = randomUUID()
      await runAll(session, ['start transaction with consistent snapshot'])
      const rows = await textRows(session, `select '${nonce}', ${OPEN}`).finally(() =>
        runAll(session, ['rollback']),
      )
      if (rows.some(([, , , isOwn, query]) => isOwn === '1' && query!.includes(nonce)))
        return new Map(
          rows.flatMap(([, id, description, isOwn]) => (isOwn === '1' ? [] : [[id!, description!]])),
        )
      await sleep(nodeTimers, REFRESH_MS * (1 + Math.random()))
    }
    throw failed(
      `${session.label} does not refresh information_schema.innodb_trx, because another session keeps reading it; stop that session`,
    )
  },

  /** The server lists the branches of all its databases. */
  preparedTransactions: async (session) =>
    (await textRows(session, 'xa recover').catch(rethrowXaRecoverError)).map(
      ([, length, , xid]) => `'${xid!.slice(0, Number(length))}','${xid!.slice(Number(length))}'`,
    ),

  async checkPrivileges(session) {
    // MySQL checks the privilege only if the table is read.
    await checkPrivilege(session, 'list transactions', 'grant it PROCESS', () =>
      session.scalar('select count(*) from information_schema.innodb_trx'),
    )
    await checkAction(session, 'list prepared transactions', () => this.preparedTransactions(session))
    await checkChangesTables(session)
    await runAll(session, [DROP_PROBE])
    await this.checkSeesTriggers!(session)
  },

  async checkCreatesTriggers(session, purpose) {
    await checkChangesTables(session)
    await checkPrivilege(
      session,
      `create the triggers ${purpose}`,
      'grant it TRIGGER and, with a binary log, set log_bin_trust_function_creators = 1 or grant it SUPER',
      () => this.fence(session, PROBE),
    ).finally(() => runAll(session, [DROP_PROBE]))
  },

  async checkSeesTriggers(session) {
    const grants = await mysqlGrants(async <Row>(sql: string) => (await textRows(session, sql)) as Row[])
    const database = String(await session.scalar('select database()'))
    const privileges = grants.flatMap((grant) => (grant.table ? [] : mysqlPrivilegesIn(database, grant)))
    if (!privileges.includes('TRIGGER') && !privileges.includes('ALL PRIVILEGES'))
      throw failed(
        `the user of ${session.label} lacks TRIGGER, so the server hides its triggers; grant it all privileges on the database`,
      )
  },

  async fence(session, table) {
    const hash = createHash('sha256').update(table).digest('hex').slice(0, 16)
    for (const event of ['insert', 'update', 'delete']) {
      const name = `${FENCE}_${event}_${hash}`
      const sql = `select 1 from information_schema.triggers where trigger_schema = database() and event_object_table = ? and trigger_name = ?`
      if (await session.scalar(sql, table, name)) continue
      await runAll(session, [
        `create trigger ${name} before ${event} on ${quote(table)} for each row
        if @fenbu_rebalance is null then signal sqlstate '45000' set message_text = '${FENCED}'; end if`,
      ])
    }
  },

  async unfence(session) {
    const fences = (await textRows(session, TRIGGERS)).filter(isFence)
    await runAll(
      session,
      fences.map(([, name]) => `drop trigger ${quote(name!)}`),
    )
  },

  async deleteKeys(session, { table, column, keys }) {
    // MySQL would compare a 64-bit integer with text as a double.
    const list = keys.map((key) => (column.kind === 'integer' ? BigInt(key as string) : literalOf(key)))
    await runAll(session, [`delete from ${quote(table)} where ${quote(column.name)} in (${list.join(', ')})`])
  },

  async foreignKeys(session) {
    const dropSqlOf = ([table = '', name = '']: readonly string[]): string =>
      `alter table ${table.split('.').map(quote).join('.')} drop foreign key ${quote(name)}`
    return foreignKeysOf((await textRows(session, FOREIGN_KEYS)).map((row) => [...row, dropSqlOf(row)]))
  },

  async triggers(session) {
    const rows = (await textRows(session, TRIGGERS)).filter((row) => !isOfFenbu(row))
    return triggersOf(
      rows.map(([table = '', name = '', event = '']) => [
        table,
        name,
        event,
        `drop trigger if exists ${quote(name)}`,
      ]),
    )
  },

  indexesOf: readIndexes,
  dropIndexSql: (table, index) => `drop index ${quote(index)} on ${quote(table)}`,
  analyzeSql: (table) => `analyze table ${quote(table)}`,
  // The server adds it under `sql_generate_invisible_primary_key`.
  isHiddenKey: ({ name, hasVolatileDefault }) => name === 'my_row_id' && hasVolatileDefault,

  indexPart({ name, type }) {
    const length = /text\b/.test(type) ? Infinity : Number(/char\((\d+)\)/.exec(type)?.[1] ?? 0)
    return length > PREFIX_LENGTH_MAX ? `${quote(name)}(${PREFIX_LENGTH_MAX})` : quote(name)
  },

  async dependentsOf(session, table) {
    const sql = `select table_name from information_schema.views
      where table_schema = database() and instr(view_definition, ?) > 0`
    const views = (await textRows(session, sql, `.${quote(table)}`)).flat()
    return views.map((name) => ({
      description: `view ${name}`,
      dropSql: `drop view if exists ${quote(name)}`,
    }))
  },

  async insert(session, table, columns, rows) {
    const tuples: string[] = []
    const variables: string[] = []
    for (const row of rows) {
      const values = []
      for (const [at, value] of row.entries()) {
        if (value !== null && LABELED.test(columns[at]!.type))
          values.push(BigInt(String(value).split(' ')[0]!))
        else if (value === null || (value as string).length <= LITERAL_BYTES_MAX)
          values.push(literalOf(value))
        else {
          const variable = `@fenbu_${variables.length}`
          variables.push(variable)
          await assign(session, variable, Buffer.from(value as string))
          values.push(columns[at]!.type === 'json' ? `convert(${variable} using utf8mb4)` : variable)
        }
      }
      tuples.push(`(${values.join(', ')})`)
    }

    await runAll(session, [
      `insert into ${quote(table)} (${columns.map(({ name }) => quote(name)).join(', ')}) values ${tuples.join(', ')}`,
      ...variables.map((variable) => `set ${variable} = null`),
    ])
  },
}

/** Leaves an empty probe table. */
function checkChangesTables(session: Session): Promise<void> {
  return checkPrivilege(session, 'change tables', 'grant it all privileges on the database', () =>
    runAll(session, [DROP_PROBE, `create table ${PROBE} (id integer primary key)`, `delete from ${PROBE}`]),
  )
}

async function readIndexes(session: Session, table: string): Promise<Index[]> {
  const { columns, rows } = await session.query(statementOf(INDEXES, table))
  const parts = rows.map((row) => {
    const field = (name: string): string =>
      String(row[columns.findIndex((column) => column.name.toLowerCase() === name)] ?? '')

    const column = field('column_name')
    const whole = field('sub_part') ? `${column}(${field('sub_part')})` : column || field('expression')
    const isUsed =
      field('index_type') === 'BTREE' && field('is_visible') !== 'NO' && field('ignored') !== 'YES'
    return [field('index_name'), field('non_unique') === '0' ? '1' : '0', whole, isUsed ? column : '']
  })
  return indexesOf(parts)
}

async function assign(session: Session, variable: string, bytes: Buffer): Promise<void> {
  for (let at = 0; at < bytes.length; at += LITERAL_BYTES_MAX) {
    const piece = literalOf(bytes.subarray(at, at + LITERAL_BYTES_MAX))
    await runAll(session, [`set ${variable} = ${at === 0 ? piece : `concat(${variable}, ${piece})`}`])
  }
}

async function definitionOf(session: Session, table: string): Promise<Definition> {
  const create = await createStatementOf(session, table)
  const triggers = (await textRows(session, TRIGGERS)).filter((row) => row[0] === table && !isOfFenbu(row))
  const complete = []
  for (const [, name, event, timing] of triggers) {
    const [, mode, original] = (await textRows(session, `show create trigger ${quote(name!)}`))[0]!
    const body = original!.replace(/^.*?\bfor\s+each\s+row\b\s*(?:(?:follows|precedes)\s+\S+)?/is, '')
    complete.push(
      `drop trigger if exists ${quote(name!)}`,
      `set sql_mode = '${mode}'`,
      `create trigger ${quote(name!)} ${timing} ${event} on ${quote(table)} for each row ${body}`,
      `set sql_mode = '${SQL_MODE}'`,
    )
  }

  const probe = create
    .replace(quote(table), PROBE)
    .replace(/,\n {2}CONSTRAINT `(?:[^`]|``)*` FOREIGN KEY .*?(?=,?\n)/g, '')
  const sql = `select column_name from information_schema.columns where table_schema = database() and table_name = ? and data_type = 'json'`
  const account = String(await session.scalar('select current_user()'))
  const hasOtherDefiner = triggers.some(([, , , , definer]) => definer !== account)
  return {
    create: [create],
    differences: hasOtherDefiner
      ? [
          `get triggers whose definer is the account of this command, ${account}, so writes to them fail if it is dropped; keep it, or run the command as the present definer`,
        ]
      : [],
    complete,
    foreignKeys: [],
    probe,
    names: [...(await textRows(session, NAMES, table, table)).flat(), ...triggers.map(([, name]) => name!)],
    obstacle: /^CREATE TABLE/.test(create) ? undefined : 'is no plain table',
    refusedRows: [
      ...(/^\) .*\bWITH SYSTEM VERSIONING/m.test(create)
        ? [{ condition: 'true', reason: 'has a history' }]
        : []),
      ...(await textRows(session, sql, table)).map(([name]) => {
        const [column, parsed] = [quote(name!), `cast(cast(${quote(name!)} as char) as json)`]
        return {
          condition: `${column} <> ${parsed} or cast(${column} as char) <> cast(${parsed} as char) collate utf8mb4_bin`,
          reason: `has a decimal, time or binary value in the JSON of ${name}, which JSON text cannot express`,
        }
      }),
    ],
  }
}
