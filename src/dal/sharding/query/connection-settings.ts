// A connection repeats its settings in each source that it uses. That is not possible for a computed one, and a coordinator has
// sessions of its own, so a statement that would miss a setting is refused.
import { mapSql } from '../../../platform/base/index.ts'
import { statementOf } from '../../compile/template.ts'
import { dalError, type Flavor, rulesOf } from '../../core/index.ts'
import type { RawResult } from '../../engines/raw-result.ts'
import type { Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import type { Connection } from '../../runtime/connection.ts'
import { JoinedTransaction } from '../../runtime/joined-transaction.ts'
import { COMPILED, type Query } from '../../runtime/query.ts'
import { type Setting, settingOf } from '../../runtime/settings.ts'
import { isSessionSetting, literalOf, readSettings } from '../layout/source-settings.ts'
import { type RoutedStatement, sessionOf } from './session-values.ts'

/** Limits of time and memory, which can end a statement, but not change its result. */
const LIMIT = /(?:_timeout|^max_\w+_time|_mem|_buffers|_buffer_size)$/
/** Settings that concern the next transaction, and so cannot be repeated at a later time. */
const OF_TRANSACTION = /\bautocommit\b|\bset\s+transaction\b/i
const NAME = /^\s*(?:session\s+|local\s+|@@(?:\w+\.)?)?([@\w$.]*)/
/** Stands for the name of a setting that a function or a block makes. */
const UNKNOWN = '?'

/** Where a setting is in force: in all sessions of the connection, in one, or in none that it has kept. */
type Reach = 'all' | Session | undefined

/** Remembers the settings that each connection has made outside a transaction, and that can change a result. */
export class ConnectionSettings {
  readonly #cluster: Cluster
  readonly #flavor: Flavor
  readonly #inForce = new WeakMap<Connection, Map<string, Reach>>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#flavor = cluster.engine.name as Flavor
  }

  /** True for a setting that the connection can repeat in other sources. */
  isRepeatable(connection: Connection, query: Query): boolean {
    const setting = this.#settingOf(connection, query)
    if (!setting?.isRepeatable || setting.confinement) return false
    return !connection.isInRawTransaction && !OF_TRANSACTION.test(query.sql)
  }

  /** Runs such a setting. */
  async repeat(connection: Connection, query: Query): Promise<RawResult> {
    const result = await connection.set(query)
    this.note(connection, query)

    // A reset gives each source its own default, but in the settings that fenbu aligns all must have that of the first.
    const resets = this.#changesOf(query, false).flatMap(({ name, isReset }) => (isReset ? name : []))
    if (resets.length === 0) return result
    const values = await connection.use(0, {}, (session) => readSettings(session, 'session'))
    for (const [name, value] of Object.entries(values))
      if (isSessionSetting(name) && (resets.includes('all') || resets.includes(name.toLowerCase())))
        await connection.set(statementOf(`set ${name} = ${literalOf(value)}`))
    return result
  }

  /** Called after a statement has succeeded. `statement` is left out if the connection repeats it. */
  note(connection: Connection, query: Query, statement?: RoutedStatement): void {
    if (!this.#settingOf(connection, query)) return
    const inForce = this.#inForce.get(connection) ?? new Map<string, Reach>()
    this.#inForce.set(connection, inForce)

    const reach = statement ? sessionOf(connection, statement) : 'all'
    for (const { name, isReset } of this.#changesOf(query, connection.isInRawTransaction)) {
      if (isReset && name === 'all' && reach === 'all') inForce.clear()
      else if (isReset && (reach === 'all' || inForce.get(name) === reach)) inForce.delete(name)
      else if (name !== UNKNOWN || reach !== 'all' || !inForce.has(name)) inForce.set(name, reach)
    }
  }

  /** Called at the end of a migration. The next one cannot rely on its settings, because it may run in another process. */
  forget(connection: Connection): void {
    this.#inForce.delete(connection)
  }

  hasAny(connection: Connection): boolean {
    return (this.#inForce.get(connection)?.size ?? 0) > 0
  }

  /** Called before a statement runs. */
  check(connection: Connection, statement: RoutedStatement): void {
    const { query, analysis, sources } = statement
    if (!this.hasAny(connection) || query[COMPILED]?.hint?.source !== undefined) return

    const isCoordinated = connection.transaction
      ? connection.transaction instanceof JoinedTransaction
      : this.#cluster.transactions && analysis.target && new Set(sources).size > 1
    const session = sessionOf(connection, statement)
    for (const reach of this.#inForce.get(connection)!.values()) {
      if (isCoordinated)
        throw refusal('does not reach a distributed transaction', 'make it within db.transaction()')
      if (reach !== 'all' && (!reach || reach !== session)) throw unrepeated()
    }
  }

  /** Called before a schema change of other sources than the first. Such a change cannot read a user variable. */
  checkSchemaChange(connection: Connection): void {
    for (const [name, reach] of this.#inForce.get(connection) ?? [])
      if (reach !== 'all' && !name.startsWith('@')) throw unrepeated()
  }

  #settingOf(connection: Connection, query: Query): Setting | undefined {
    const isForAll = !connection.transaction && query[COMPILED]?.hint?.source === undefined
    const maySet = query.query.kind === 'RawNode' || query.sql.includes('set_config')
    return isForAll && maySet && this.#cluster.sources.length > 1 ? settingOf(query, this.#flavor) : undefined
  }

  /** The settings of a text that outlast it, without the limits. */
  #changesOf({ sql }: Query, isInTransaction: boolean): { name: string; isReset: boolean }[] {
    const isMysql = rulesOf(this.#flavor).hasMysqlFunctions
    const code = mapSql(sql, this.#flavor, (span, kind) => {
      if (kind === 'code') return span.toLowerCase()
      return kind === 'string' || kind === 'identifier' ? ' ? ' : ' '
    })

    const changes = code.split(';').flatMap((statement) => {
      const [, verb, rest = ''] = /^\s*(set|reset)\b(.*)/s.exec(statement) ?? []
      if (!verb || (!isMysql && !isInTransaction && /^\s*local\s/.test(rest))) return []

      // MySQL sets several variables at once, and PostgreSQL has lists as values.
      const items = isMysql ? rest.split(/,(?=[^,()]*=)/) : [rest.replace(/time\s+zone/, 'timezone')]
      return items.map((item) => ({
        name: NAME.exec(item)![1] || UNKNOWN,
        isReset: verb === 'reset' || /\bdefault\s*$/.test(item),
      }))
    })

    const isInBlock = /\bdo\b/.test(code) && /\bset\s+(?:session|role)\b/i.test(sql)
    const isUnknown = isInBlock || /\bset_config\b/i.test(sql) || (isInTransaction && changes.length === 0)
    if (isUnknown) changes.push({ name: UNKNOWN, isReset: false })
    return changes.filter(({ name }) => name.startsWith('@') || !LIMIT.test(name))
  }
}

function unrepeated(): Error {
  return refusal(
    'has reached only one session',
    'send it alone and with constant values, or make it within db.transaction()',
  )
}

function refusal(problem: string, advice: string): Error {
  return dalError('DAL_UNSUPPORTED', `a setting of this connection ${problem}; ${advice}`)
}
