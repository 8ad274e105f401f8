import { isFenbuError, mapSql, shownError } from '../../../../platform/base/index.ts'
import { actualName, type Shard } from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import { tableExists } from '../../layout/own-tables.ts'
import {
  BLOCK_QUOTE,
  type Definition,
  failed,
  type Index,
  isInEveryUnique,
  PROBE,
  type Prerequisite,
  runAll,
} from './engine.ts'
import type { MoveSources } from './sources.ts'
import { once, type StepNames } from './steps.ts'

/** PostgreSQL truncates longer names. */
const NAME_LENGTH_MAX = 63
/** The table or sequence of a `grant` or an `alter table`. A role may have the same name, and must keep it. */
const OBJECT_OF_ACCESS = /(?<= (?:on|table) )("?)[\p{L}\p{N}_$]+\1(?= )/gu

/** An existing actual table, as the model for new ones. */
export interface Model {
  readonly table: string
  readonly shard: Shard
  readonly definition: Definition
  readonly columns: readonly string[]
  readonly indexes: readonly Index[]
  /** The logical tables whose actual tables have the same suffixes, including this one. */
  readonly bound: readonly string[]
}

/**
 * An actual table that a rebalance creates. It gets the current definition of an old one, because the history of schema
 * changes lacks raw SQL, and refers to columns and tables that may be gone.
 */
export class NewTable {
  readonly shard: Shard
  readonly #sources: MoveSources
  readonly #steps: StepNames
  readonly #model: Model

  constructor(sources: MoveSources, steps: StepNames, model: Model, shard: Shard) {
    this.shard = shard
    this.#sources = sources
    this.#steps = steps
    this.#model = model
  }

  get prerequisites(): readonly Prerequisite[] {
    return this.#model.definition.prerequisites ?? []
  }

  get warnings(): string[] {
    const { table, definition } = this.#model
    return (definition.differences ?? []).map((difference) => `the new tables of ${table} ${difference}`)
  }

  /** True if the table needs statements after its creation. On MySQL, those create triggers. */
  get needsCompletion(): boolean {
    return this.#model.definition.complete.length > 0
  }

  /** True if every unique index has this column. */
  hasInEveryUnique(column: string): boolean {
    return isInEveryUnique(this.#model.indexes, column)
  }

  /** Tries the definition, in a transaction that the caller rolls back. `fill` may insert rows into the table that it is given. */
  async tryCreate(session: Session, fill: (table: string) => Promise<void>): Promise<void> {
    const { create, probe } = this.#model.definition
    const drop = probe ? [`drop table if exists ${PROBE}`] : []
    await this.#run(session, probe ? [...drop, probe] : create)
    await fill(probe ? PROBE : actualName(this.#model.table, this.shard)).finally(() => runAll(session, drop))
  }

  /** Follows `tryCreate`. Foreign keys are left out, because they would lock tables that are in use. */
  async tryComplete(session: Session): Promise<void> {
    const { complete, probe } = this.#model.definition
    if (!probe) await this.#run(session, complete)
  }

  /** The step comes first, because MySQL commits DDL by itself, and an abort drops only tables that have it. */
  create(): Promise<void> {
    const { table, definition } = this.#model
    return this.#sources.write(this.shard.source, async (session) => {
      await once(session, this.#steps.nameOf(table, 'create', this.shard), async () => {})
      if (!(await tableExists(session, actualName(table, this.shard))))
        await this.#run(session, definition.create)
    })
  }

  async finish(stage: 'complete' | 'foreignKeys'): Promise<void> {
    const { table, definition } = this.#model
    if (definition[stage].length === 0) return
    await this.#sources.write(this.shard.source, (session) =>
      once(session, this.#steps.nameOf(table, stage, this.shard), () =>
        this.#run(session, definition[stage]),
      ),
    )
  }

  async #run(session: Session, statements: readonly string[]): Promise<void> {
    const { table, shard } = this.#model
    try {
      await runAll(
        session,
        statements.map((sql) => this.#renamed(sql)),
      )
    } catch (cause) {
      if (session.isLost || isFenbuError(cause, 'DAL_TIMEOUT') || isFenbuError(cause, 'DAL_DEADLOCK'))
        throw cause
      const [own, model] = [this.shard, shard].map((each) => this.#sources.labelOf(table, each))
      if (isFenbuError(cause, 'DAL_UNIQUE_VIOLATION')) throw duplicateIn(own!, cause)
      throw failed(
        `${own} cannot be defined like ${model}: ${shownError(cause)}; create in ${session.label} what the definition needs, or ${own} itself without rows`,
        cause,
      )
    }
  }

  /** Gives tables, indexes, constraints and triggers the suffix of this shard. */
  #renamed(sql: string): string {
    const { table, shard, definition, columns, bound } = this.#model
    if (shard.suffix === this.shard.suffix) return sql
    // One of them is empty if the table becomes sharded, or stops being so.
    const from = actualName('', shard)
    const to = actualName('', this.shard)
    const tables = from && to ? bound : [table]
    const rename = (token: string): string => {
      const name = /^["`[]/.test(token)
        ? token.slice(1, -1).replaceAll(token[0]!.repeat(2), token[0]!)
        : token
      const isTable = tables.some((each) => each + from === name)
      if (!isTable && (!definition.names.includes(name) || columns.includes(name))) return token
      if (!from) return quoted(this.#sources.flavor, name.slice(0, NAME_LENGTH_MAX - to.length) + to)
      const renamed =
        name.startsWith(`${table}${from}_`) && !name.endsWith(from)
          ? table + to + name.slice(table.length + from.length)
          : (name.endsWith(from) ? name.slice(0, -from.length) : name.slice(0, NAME_LENGTH_MAX - to.length)) +
            to
      return quoted(this.#sources.flavor, renamed)
    }

    return mapSql(sql, this.#sources.flavor, (span, kind) => {
      if (kind === 'identifier') return rename(span)
      if (kind === 'string' && span.startsWith(BLOCK_QUOTE)) return span.replace(OBJECT_OF_ACCESS, rename)
      return kind === 'code' ? span.replace(/[\w$\x80-\uffff]+/g, rename) : span
    })
  }
}

export function duplicateIn(shard: string, cause: unknown): Error {
  return failed(
    `rows of different old shards would violate a unique index of ${shard}: ${shownError(cause)}; add the shard key to that index, or change the rows`,
    cause,
  )
}
