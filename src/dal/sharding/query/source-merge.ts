import { type Statement, statementOf } from '../../compile/template.ts'
import {
  ast,
  type Computed,
  type DefaultCollation,
  dalError,
  evaluationOf,
  type Flavor,
  type Group,
  type MergePlan,
  Merger,
  type Node,
  type Ranking,
  type RawRow,
  rulesOf,
} from '../../core/index.ts'
import type { RawResult, ResultColumn } from '../../engines/raw-result.ts'
import type { Session } from '../../engines/session.ts'
import { schemaChanging } from './result-columns.ts'

/** Runs an action on a session of the source of the first shard, as fresh as the statement itself needs it. */
export type UseSession = <Result>(action: (session: Session) => Promise<Result>) => Promise<Result>

interface Context {
  readonly flavor: Flavor
  readonly defaultCollation: DefaultCollation
  /** The names of the tables, for error messages. */
  readonly tables: string
  /** Compiles for the first shard. */
  compile(node: Node): Statement
  readonly use: UseSession
}

/** Characters of the distinct texts of one sort key, at most. They are one parameter. */
const RANKED_LENGTH_MAX = 2 ** 26
/** Groups in one evaluation, at most. */
const BATCH_GROUPS_MAX = 1_000
/** Below the 32,766 parameters that SQLite allows. */
const BATCH_VALUES_MAX = 20_000

/**
 * A merge that asks one source for what only the engine knows: the order of texts and enums on PostgreSQL, and the values of
 * expressions around aggregates. Those statements return no stored rows, and a merge that needs neither sends none.
 */
export class SourceMerge {
  readonly merger: Merger
  /** Without the hidden ones. */
  readonly columns: readonly ResultColumn[]
  readonly #plan: MergePlan
  readonly #context: Context

  constructor(plan: MergePlan, columns: readonly ResultColumn[], context: Context) {
    this.merger = new Merger(plan, columns, context)
    this.columns = columns.slice(0, columns.length - plan.hidden)
    this.#plan = plan
    this.#context = context
  }

  /** The whole result from the rows of all shards. */
  async result(rows: readonly RawRow[]): Promise<RawResult> {
    const { merger, columns } = this
    const { grouping, order, limit } = this.#plan
    await this.rank(rows)
    if (!grouping) return { columns, rows: merger.merge(rows) }

    const { computation } = grouping
    const selectsFirst = !computation?.condition && order.every(({ term }) => term.type !== 'computed')
    const all = limit === 0 ? [] : merger.groups(rows)
    const groups = selectsFirst ? merger.select(all) : all
    if (!computation) return { columns, rows: groups.map((group) => merger.rowOf(group)) }

    return this.#context.use(async (session) => {
      const described = await this.#describe(session)
      const computed = await this.#compute(session, groups)
      const columnOf = (column: ResultColumn, at: number): ResultColumn => {
        const term = grouping.outputs[at]
        if (term?.type !== 'computed') return column
        return described?.[at] ?? { ...computed.columns[term.operand.value]!, name: column.name }
      }
      const selected = selectsFirst ? groups : merger.select(groups, computed)
      return { columns: columns.map(columnOf), rows: selected.map((group) => merger.rowOf(group, computed)) }
    })
  }

  /** Makes these rows comparable. False if they are so without ranks. */
  async rank(rows: readonly RawRow[]): Promise<boolean> {
    const rankings = this.merger.rankings(rows)
    for (const ranking of rankings) this.merger.setRanks(ranking, await this.#ranksOf(ranking))
    return rankings.length > 0
  }

  async #ranksOf({ operand, order, values }: Ranking): Promise<number[]> {
    if (values.length < 2) return [0]
    if (values.reduce((length, text) => length + text.length, 0) > RANKED_LENGTH_MAX) {
      const message = `${operand.label} compares more than ${RANKED_LENGTH_MAX} characters under a collation; use a smaller LIMIT or chunk size, or collate "C"`
      throw dalError('DAL_ROW_BUDGET', message)
    }

    const given = 'unnest($1::text[]) with ordinality as given(value, place)'
    const statement =
      'collation' in order
        ? statementOf(
            `select dense_rank() over (order by value collate ${order.collation}) from ${given} order by place`,
            values,
          )
        : statementOf(
            `select enumsortorder::float8 from ${given} left join pg_enum on enumtypid = to_regtype($2) and enumlabel = value order by place`,
            values,
            order.enumType,
          )

    const { rows } = await this.#context.use((session) => session.query(statement))
    if (rows.some(([rank]) => rank === null))
      throw schemaChanging(this.#context.tables, `disagree on the values of the enum in ${operand.label}`)
    return rows.map(([rank]) => Number(rank))
  }

  /** MySQL derives the width of a computed integer, and so its JavaScript type, from the declared columns. */
  async #describe(session: Session): Promise<readonly ResultColumn[] | undefined> {
    if (!rulesOf(this.#context.flavor).derivesIntegerWidthFromColumns) return undefined

    const { original } = this.#plan.grouping!.computation!
    const empty = { ...original, limit: { kind: 'LimitNode', limit: ast.literal(0) } }
    return (await session.query(this.#context.compile(empty))).columns
  }

  /** Runs also without a group, because an invalid expression must fail then too. */
  async #compute(session: Session, groups: readonly Group[]): Promise<Computed & Pick<RawResult, 'columns'>> {
    const { flavor, compile } = this.#context
    const computation = this.#plan.grouping!.computation!
    const size = Math.min(BATCH_GROUPS_MAX, Math.ceil(BATCH_VALUES_MAX / computation.inputs.length))

    const rows = new Map<Group, RawRow>()
    let columns: readonly ResultColumn[] | undefined
    for (let start = 0; !columns || start < groups.length; start += size) {
      const batch = groups.slice(start, start + size)
      const node = evaluationOf(computation, this.merger.inputs(batch), batch.length, flavor)
      const result = await session.query(compile(node))
      for (const [index, ...values] of result.rows) rows.set(batch[Number(index)]!, values)
      columns = result.columns.slice(1)
    }
    return { columns, types: columns.map(({ type }) => type), rows }
  }
}
