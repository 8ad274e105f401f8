// Functions such as `last_insert_id()` read what an earlier statement has left in its session. One connection of Kysely has a
// session in each source, so a statement may read such a value only in the session that has it.
import type { InsertQueryNode } from 'kysely'
import { mapSql } from '../../../platform/base/index.ts'
import { type Analysis, ast, countDefaults, dalError, type Flavor, rulesOf } from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import type { Connection } from '../../runtime/connection.ts'
import { COMPILED, type Query } from '../../runtime/query.ts'

/** A statement with the places in which it runs. */
export interface RoutedStatement {
  readonly query: Query
  readonly analysis: Analysis
  readonly sources: readonly number[]
  /** False if it is divided among several actual tables. */
  readonly isSingle: boolean
}

/** A statement that may have set a value. */
interface Origin {
  readonly statement: RoutedStatement
  /** Undefined if it has used several sessions, or one that has returned to its pool. */
  readonly session: Session | undefined
  readonly hasFailed: boolean
}

/** A kind of state in a session. */
interface SessionValue {
  /** Matches the code that reads it. */
  readonly read: RegExp
  readonly advice: string
  /** fenbu's own statements around a merge or a divided write would change it. */
  readonly needsSingle?: boolean
  /** It is the last generated id, which an insert that leaves a counter to the database surely sets. */
  readonly isLastId?: boolean
  effectOf(statement: RoutedStatement): Effect | undefined
}

/** After `spoils`, even the statement's own session has another value than one database. */
type Effect = 'sets' | 'may-set' | 'spoils'

const isRaw = ({ analysis }: RoutedStatement): boolean => analysis.root.kind === 'RawNode'
const mayWrite = (statement: RoutedStatement): boolean =>
  isRaw(statement)
    ? !/^\s*select\b[^;]*;?\s*$/i.test(statement.query.sql)
    : statement.analysis.scopes.some(({ node }) => ast.isWrite(node))
const mayInsert = (statement: RoutedStatement): boolean =>
  isRaw(statement) ? mayWrite(statement) : statement.analysis.root.kind === 'InsertQueryNode'

const USE_ID = 'pass the insertId or the returned id of the insert as a value'
const USE_COUNT = 'use the count in the result of that statement'

const VALUES: Readonly<Record<Flavor, readonly SessionValue[]>> = {
  mysql: [
    {
      read: /\blast_insert_id\s*\(\s*\)|@@(?:\w+\.)?(?:last_insert_id|identity)\b/i,
      advice: USE_ID,
      isLastId: true,
      effectOf(statement) {
        // A sharded table has no counter, and that of a broadcast table is never used.
        const mayCount = mayInsert(statement) && !statement.analysis.target
        return mayCount || /\blast_insert_id\s*\(\s*[^\s)]/i.test(statement.query.sql) ? 'may-set' : undefined
      },
    },
    {
      read: /\brow_count\s*\(\s*\)/i,
      advice: USE_COUNT,
      needsSingle: true,
      effectOf: () => 'sets',
    },
    {
      read: /\bfound_rows\s*\(\s*\)/i,
      advice: 'count the rows with a query of its own',
      needsSingle: true,
      effectOf: (statement) => (mayWrite(statement) ? 'may-set' : 'sets'),
    },
    {
      read: /@@(?:\w+\.)?(?:warning|error)_count\b|^\s*(?:show\s+(?:count\s*\(\s*\*\s*\)\s*)?(?:warnings|errors)|get\s+diagnostics)\b/i,
      advice: 'run that statement on one shard key',
      needsSingle: true,
      // A statement without tables keeps the earlier warnings.
      effectOf: ({ analysis }) => (analysis.tables.length > 0 ? 'sets' : 'may-set'),
    },
  ],
  postgres: [
    {
      read: /\blastval\s*\(\s*\)/i,
      advice: USE_ID,
      isLastId: true,
      effectOf: (statement) =>
        mayInsert(statement) || /\b(?:nextval|insert)\b/i.test(statement.query.sql) ? 'may-set' : undefined,
    },
    {
      read: /\bcurrval\s*\(/i,
      advice: 'pass the result of nextval() as a value',
      effectOf: ({ query }) => (/\bnextval\b/i.test(query.sql) ? 'may-set' : undefined),
    },
  ],
  sqlite: [
    {
      read: /\blast_insert_rowid\s*\(\s*\)/i,
      advice: USE_ID,
      isLastId: true,
      effectOf(statement) {
        if (!mayInsert(statement)) return undefined
        // Each actual table numbers its own rows.
        return statement.analysis.target?.type === 'sharded' ? 'spoils' : 'may-set'
      },
    },
    {
      read: /\bchanges\s*\(\s*\)/i,
      advice: USE_COUNT,
      needsSingle: true,
      effectOf(statement) {
        if (!mayWrite(statement)) return undefined
        return isRaw(statement) ? 'may-set' : 'sets'
      },
    },
    {
      read: /\btotal_changes\s*\(\s*\)/i,
      advice: USE_COUNT,
      needsSingle: true,
      effectOf: (statement) => (mayWrite(statement) ? 'may-set' : undefined),
    },
  ],
}

/** A user variable of MySQL, with its `:=` if it is assigned. A translated upsert resets its own in each session. */
const VARIABLE = /(?<![@\w?])(@(?!fenbu_)[\w$.]+)(\s*:=)?/g

/** For each value or user variable, the last statement that may have set it in each session, oldest first. */
type History = Map<SessionValue | string, Origin[]>

/** Remembers which sessions of a connection may have each value, and refuses a statement that would read it in another. */
export class SessionValues {
  readonly #cluster: Cluster
  readonly #flavor: Flavor
  readonly #histories = new WeakMap<Connection, History>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#flavor = cluster.engine.name as Flavor
  }

  /** Called after a statement has run or failed. */
  note(connection: Connection, statement: RoutedStatement, hasFailed = false): void {
    const history: History = this.#histories.get(connection) ?? new Map()
    this.#histories.set(connection, history)

    const add = (key: SessionValue | string, effect: Effect = 'may-set'): void => {
      const isReadable = statement.isSingle && effect !== 'spoils'
      const session = isReadable ? sessionOf(connection, statement) : undefined
      const earlier = effect === 'sets' && !hasFailed ? [] : (history.get(key) ?? [])
      history.set(key, [
        ...earlier.filter((each) => each.session !== session),
        { statement, session, hasFailed },
      ])
    }
    for (const value of VALUES[this.#flavor]) {
      const effect = value.effectOf(statement)
      if (effect) add(value, effect)
    }

    const { query } = statement
    for (const { name, isAssigned } of this.#variablesIn(query))
      if (isAssigned || /\b(?:into\s+@|call\b)/i.test(query.sql)) add(name)
  }

  /** True if the statement names a user variable that a query has assigned, and that only some sessions therefore have. */
  usesAssigned(connection: Connection, query: Query): boolean {
    const history = this.#histories.get(connection)
    return this.#variablesIn(query).some(({ name }) => history?.has(name))
  }

  /** False for nearly all statements. With the hint `source`, the application asks for the values of that session. */
  needsCheck(connection: Connection, query: Query): boolean {
    const history = this.#histories.get(connection)
    if (!history || hasSourceHint(query)) return false
    const { sql } = query
    return sql.includes('@') || VALUES[this.#flavor].some(({ read }) => read.test(sql))
  }

  /** Called before such a statement runs. */
  async check(connection: Connection, statement: RoutedStatement): Promise<void> {
    const history = this.#histories.get(connection)!
    const session = sessionOf(connection, statement)
    const foreignOf = (key: SessionValue | string, isReadable = true): Origin | undefined =>
      history.get(key)?.findLast((each) => !isReadable || !session || each.session !== session)

    for (const { name, isAssigned } of this.#variablesIn(statement.query)) {
      const origin = isAssigned ? undefined : foreignOf(name)
      if (origin) throw this.#refusal(name, origin, 'select the value, and pass it as a parameter')
    }

    const code = this.#codeOf(statement.query)
    for (const value of VALUES[this.#flavor]) {
      const [call] = value.read.exec(code) ?? []
      if (call === undefined) continue

      const last = history.get(value)?.at(-1)
      if (last && value.isLastId && foreignOf(value) && (await this.#hasGeneratedId(last)))
        history.set(value, [last])

      const origin = foreignOf(value, statement.isSingle || !value.needsSingle)
      if (origin) throw this.#refusal(call, origin, value.advice)
    }
  }

  /** True for a plain insert that has left a counter to the database, so that no earlier statement matters. */
  async #hasGeneratedId({ statement, hasFailed }: Origin): Promise<boolean> {
    const insert = statement.analysis.root as InsertQueryNode
    const maySkip = insert.onConflict ?? insert.onDuplicateKey ?? insert.orAction
    if (hasFailed || !ast.is(insert.values, 'ValuesNode') || !insert.into || maySkip) return false
    if (insert.into.table.schema || !statement.isSingle) return false

    const { engine, sources } = this.#cluster
    const table = ast.tableName(insert.into)
    const columns = await sources[statement.sources[0]!]!.check((session) =>
      engine.sharding!.columnsOf(session, table),
    )
    const isCounter = ({ countsFor, default: fallback }: (typeof columns)[number]): boolean =>
      countsFor !== undefined || fallback?.startsWith('nextval(') === true
    return columns.some((column) => isCounter(column) && countDefaults(insert, column.name) > 0)
  }

  #variablesIn(query: Query): { name: string; isAssigned: boolean }[] {
    if (!query.sql.includes('@') || !rulesOf(this.#flavor).hasMysqlFunctions) return []
    return [...this.#codeOf(query).matchAll(VARIABLE)].map(([, name, assignment]) => ({
      name: name!.toLowerCase(),
      isAssigned: assignment !== undefined,
    }))
  }

  #codeOf({ sql }: Query): string {
    let isAfterAt = false
    return mapSql(sql, this.#flavor, (span, kind) => {
      const isQuoted = kind === 'string' || kind === 'identifier'
      // @`a`, @'a' and @"a" are the variable @a.
      const isVariable = isQuoted && isAfterAt
      isAfterAt = kind === 'code' && span.endsWith('@')

      if (isVariable) return span.slice(1, -1).replace(/[^\w$.]/g, '_')
      if (kind === 'code') return span
      return isQuoted ? '?' : ' '
    })
  }

  #refusal(what: string, { statement }: Origin, advice: string): Error {
    const names = [...new Set(statement.sources)].map((source) => this.#cluster.sources[source]!.name)
    return dalError(
      'DAL_UNSUPPORTED',
      `${what} comes from a statement in ${names.join(' and ')}, and this statement would not see it as in one database; ${advice}`,
    )
  }
}

/** The one session in which a statement runs, if the connection keeps it. */
export function sessionOf(connection: Connection, { sources }: RoutedStatement): Session | undefined {
  const [source] = sources
  return sources.every((each) => each === source) ? connection.keptSession(source!) : undefined
}

function hasSourceHint(query: Query): boolean {
  return query[COMPILED]?.hint?.source !== undefined
}
