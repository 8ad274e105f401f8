import { randomBytes } from 'node:crypto'
import { postgresLiteral, postgresStatement } from '../../../sql/connection/index.ts'

/** Most statements of each kind that one connection prepares. Each takes memory in the server. */
const STATEMENTS_MAX = 64

/**
 * Branches after which a connection prepares its deletes again. A plan for a table that was nearly empty scans all of it, and the
 * server keeps that plan until it next analyzes the table.
 */
const BRANCHES_PER_PLAN = 200

/** Two copies of fenbu may share a pool. */
const PREFIX = `fenbu_${randomBytes(4).toString('hex')}`

/** Exists for as long as the other statements do. A pooler makes up the process id that it reports to the driver. */
const PROBE = `${PREFIX}_probe`

type Send = (text: string) => Promise<readonly { readonly pid?: string }[]>

/**
 * fenbu's prepared statements on one connection of the application's pool.
 *
 * A lost statement could not be retried inside a transaction, so nothing is prepared behind a pooler, and nothing more once the
 * application has deallocated the statements. Each branch finds that out before or with its first message, which can be repeated.
 */
export class PreparedStatements {
  readonly #processId: unknown
  /** By text: the names of statements for EXECUTE, which can share a message with others. */
  readonly #names = new Map<string, string>()
  /** By text: the names of statements that the driver prepares, and sends with parameters. */
  readonly #driverNames = new Map<string, string>()
  /** By text: the number of parameters of statements that are not prepared yet. */
  readonly #wanted = new Map<string, number>()
  /** The same for the prepared deletes. */
  readonly #deletes = new Map<string, number>()
  #state: 'unknown' | 'direct' | 'disabled' = 'unknown'
  #branches = 0

  constructor(processId: unknown) {
    this.#processId = processId
  }

  /** Whether `update` must run before a branch that begins with this statement. A connection's first branch prepares nothing. */
  isOutdated(first: string): boolean {
    if (this.#state === 'disabled' || this.#branches++ === 0) return false
    if (this.#branches % BRANCHES_PER_PLAN === 0)
      for (const [text, count] of this.#deletes) this.#wanted.set(text, count)
    if (!this.#names.has(first)) this.#wanted.set(first, 0)
    return this.#wanted.size > 0
  }

  /** Prepares the statements that earlier branches have used. Runs outside of a transaction. Call `disable` if it fails. */
  async update(send: Send): Promise<void> {
    if (this.#names.size + this.#wanted.size > STATEMENTS_MAX) return this.disable()
    const isNew = this.#state === 'unknown'
    const pid = 'select pg_backend_pid()::text as pid'
    if (isNew && (await send(pid))[0]?.pid !== String(this.#processId)) return this.disable()
    const statements = [isNew ? `prepare ${PROBE} as select` : `execute ${PROBE}`]
    for (const [text, count] of this.#wanted) {
      const known = this.#names.get(text)
      const name = known ?? `${PREFIX}_${this.#names.size}`
      if (known) statements.push(`deallocate ${name}`)
      statements.push(`prepare ${name}${count > 0 ? `(${Array(count).fill('text')})` : ''} as ${text}`)
      this.#names.set(text, name)
      if (text.startsWith('delete ')) this.#deletes.set(text, count)
    }
    this.#wanted.clear()
    await send(statements.join(';\n'))
    this.#state = 'direct'
  }

  disable(): void {
    this.#state = 'disabled'
    for (const map of [this.#names, this.#wanted]) map.clear()
  }

  /** The statement for a message that takes no parameters. */
  textOf(text: string, values: readonly unknown[]): string {
    const name = this.#names.get(text)
    if (name) return values.length > 0 ? `execute ${name}(${values.map(postgresLiteral)})` : `execute ${name}`
    if (this.#state !== 'disabled') this.#wanted.set(text, values.length)
    return postgresStatement(text, values)
  }

  /** The name under which the driver prepares a statement that is sent alone. Undefined if it is to be sent unprepared. */
  nameOf(text: string): string | undefined {
    if (this.#state !== 'direct') return undefined
    if (!this.#driverNames.has(text) && this.#driverNames.size < STATEMENTS_MAX)
      this.#driverNames.set(text, `${PREFIX}_alone_${this.#driverNames.size}`)
    return this.#driverNames.get(text)
  }
}
