import type { Session } from '../../src/sql/session.ts'
import type { PostgresPool } from '../../src/transaction/resource/handle.ts'
import { postgresDialect } from '../../src/transaction/resource/postgres/dialect.ts'
import { IS_BEGUN } from '../../src/transaction/resource/postgres/limits.ts'
import type { ResourceManager } from '../../src/transaction/resource/resource-manager.ts'

interface NotePool extends PostgresPool {
  connect(): Promise<NoteSession>
  connect(callback: () => void): void
}

/** An in-memory database of notes, which interprets and records the statements of a transaction. */
export class SimpleDatabase implements ResourceManager {
  readonly name: string
  readonly dialect = postgresDialect
  /** What is committed, in order. */
  readonly notes: string[] = []
  /** All statements that prepare or end a branch, without their settings. */
  readonly received: string[] = []
  /** Connections that were not given back. */
  lent = 0
  readonly prepared: Map<string, readonly string[]> = new Map()
  /** Called before and after each statement; an error that it throws reaches the application. */
  onStatement: (statement: string, when: 'before' | 'after') => void | Promise<void> = () => {}

  constructor(name: string) {
    this.name = name
  }

  /** What `tx.use` takes; it gives a session with `note`. */
  get handle(): NotePool {
    return this as never
  }

  async open(): Promise<Session> {
    const session = new NoteSession(this)
    this.lent++
    return {
      handle: session,
      lend: () => session,
      query: (text) => session.query(text) as never,
      release: () => {
        this.lent--
      },
    }
  }
}

class NoteSession {
  readonly #database: SimpleDatabase
  #notes: string[] = []

  constructor(database: SimpleDatabase) {
    this.#database = database
  }

  note(text: string): void {
    this.#notes.push(text)
  }

  async query(statements: string): Promise<readonly object[]> {
    const database = this.#database
    if (/ as schema\b/.test(statements)) return [{ schema: null }]
    // Without the barrier table, a transaction with steps uses two-phase commit.
    if (statements.includes('fenbu_barrier')) throw Object.assign(new Error('denied'), { code: '42501' })
    if (statements === `select where ${IS_BEGUN}`) return [{}]
    const isQuestion = statements.includes('savepoint fenbu; ')
    // The statements before a prepare or a commit only check the transaction and restore its role.
    const text = statements.replace(/^.*; (?=prepare transaction |commit$)/s, '')
    if (isQuestion && this.#notes.length === 0) throw Object.assign(new Error('nothing'), { code: '22012' })
    await database.onStatement(text, 'before')
    const rows = this.#answer(text)
    await database.onStatement(text, 'after')
    if (text.includes('json_agg')) return [{ json: JSON.stringify(rows) }]
    return text.startsWith('select to_json') ? rows.map((row) => ({ json: JSON.stringify(row) })) : rows
  }

  #answer(text: string): readonly object[] {
    const { prepared, notes, received, name } = this.#database
    const [, verb = '', gid = ''] =
      /^(begin|commit prepared|rollback prepared|\w+)(?:.*'(fenbu:[^']*)')?/s.exec(text)!
    if (text.includes('pg_prepared_xacts')) return [...prepared.keys()].map((each) => ({ gid: each }))
    if (verb === 'rollback' && text.includes('savepoint')) return []
    if (text.includes('txid_current'))
      return [{ inspected: JSON.stringify([true, this.#notes.length > 0 ? '7' : null]) }]
    received.push(verb)
    if (verb === 'prepare') prepared.set(gid, this.#notes)
    else if (verb === 'commit') notes.push(...this.#notes)
    else if (verb.endsWith(' prepared')) {
      const branch = prepared.get(gid)
      if (!branch) throw Object.assign(new Error(`${name} has no ${gid}`), { code: '42704' })
      prepared.delete(gid)
      if (verb.startsWith('commit')) notes.push(...branch)
    }
    return []
  }
}
