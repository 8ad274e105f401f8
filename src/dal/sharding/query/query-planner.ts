import type { InsertQueryNode } from 'kysely'
import { invalidOption, isFenbuError } from '../../../platform/base/index.ts'
import { render, type Statement, type Template } from '../../compile/template.ts'
import {
  Analysis,
  ast,
  countDefaults,
  dalError,
  type Flavor,
  isPlainRead,
  keyColumnOf,
  type Layout,
  type Node,
  namesOf,
  noRawDdl,
  type Plan,
  planQuery,
  rulesOf,
  type ShardedTable,
  type Table,
  type Unit,
  withIds,
} from '../../core/index.ts'
import type { Access, Router } from '../../runtime/connection.ts'
import { COMPILED, freshnessOf, type Hint, type Query } from '../../runtime/query.ts'
import type { LayoutGuard } from '../layout/layout-guard.ts'
import { mismatch } from '../layout/layout-record.ts'
import type { ResolvedShardedOptions } from '../options.ts'
import type { CatalogCache } from './catalog.ts'
import type { FirstSourceSettings } from './first-source-settings.ts'
import { schemaChanging } from './result-columns.ts'

/** A query with its plan. */
export interface Planned {
  readonly query: Query
  readonly analysis: Analysis
  readonly plan: Plan
  readonly hint: Hint | undefined
  /** True if the columns for which the plan was made have changed since, or one of its tables has got a placement or periods. */
  isOutdated(): boolean
  /** The last id that was generated for an insert. */
  readonly lastId?: unknown
}

/** Plans queries with the cached columns of their tables, and renders the statements of a plan. The rules are in `core/`. */
export class QueryPlanner {
  readonly #options: ResolvedShardedOptions
  readonly #layout: Layout
  readonly #router: Router
  readonly #settings: FirstSourceSettings
  readonly #catalog: CatalogCache
  readonly #guard: LayoutGuard

  /** Only queries that were compiled for `router` can be routed. */
  constructor(
    options: ResolvedShardedOptions,
    router: Router,
    catalog: CatalogCache,
    guard: LayoutGuard,
    settings: FirstSourceSettings,
  ) {
    this.#settings = settings
    this.#options = options
    this.#layout = options.layout
    this.#router = router
    this.#catalog = catalog
    this.#guard = guard
  }

  /** Generates missing ids and reads the columns of the tables first, where that is needed. */
  async plan(query: Query): Promise<Planned> {
    const { node, lastId } = await this.#withIds(query.query)
    const analysis = this.#analyse(query, node)
    await this.#catalog.load(analysis.tables).catch((error) => Promise.reject(withTables(error, analysis)))

    // Fails for a table that does not exist, also if the plan would not need its key.
    for (const { table } of analysis.occurrences)
      if (!this.#catalog.has(table)) keyColumnOf(table, this.#catalog.catalog)

    return { ...this.#planned(query, analysis), lastId }
  }

  /** The common case, which needs no I/O. */
  planNow(query: Query): Planned | undefined {
    if (query.query.kind === 'InsertQueryNode' && this.#options.ids.size > 0) return undefined
    const analysis = this.#analyse(query, query.query)
    return analysis.tables.every((table) => this.#catalog.has(table))
      ? this.#planned(query, analysis)
      : undefined
  }

  /** Returns a function that tells whether these tables have got other columns, any table further periods, or a source an unmet setting. */
  observe(tables: readonly Table[]): () => boolean {
    const haveColumnsChanged = this.#catalog.observe(tables)
    const { extensions } = this.#layout
    const { version } = this.#settings
    return () =>
      haveColumnsChanged() || this.#layout.extensions !== extensions || this.#settings.version !== version
  }

  statementOf({ query }: Planned, { node, suffixOf }: Unit): Statement {
    const template = query[COMPILED]?.template
    if (node !== query.query)
      return render(this.#options.engine.compile(node, { sharded: this.#router.sharded }), suffixOf)
    return template?.holes.length ? render(template, suffixOf) : query
  }

  /** Undefined unless a statement may be prepared. Changes of tables that are not configured go unnoticed. */
  schemaVersion({ tables }: Analysis): number | undefined {
    const mayPrepare = this.#options.prepare && tables.every(({ name }) => this.#layout.tables.has(name))
    return mayPrepare ? this.#catalog.version : undefined
  }

  /** Raw SQL and statements on plain tables may set session state, as a migration lock or a temporary table does. */
  accessOf({ analysis, hint }: Pick<Planned, 'analysis' | 'hint'>, source: number): Access {
    const { root, occurrences } = analysis
    const hasReplicas = this.#options.sources[source]!.replicas.length > 0
    if (hasReplicas && isPlainRead(root, rulesOf(this.#options.engine.name)))
      return { freshness: freshnessOf(hint, source) }

    const isSticky = occurrences.length === 0 && analysis.target === undefined
    const isRead =
      root.kind === 'SelectQueryNode'
        ? !analysis.scopes.some(({ node }) => ast.isWrite(node))
        : ast.is(root, 'RawNode') && /^\s*select\b/i.test(root.sqlFragments[0]!)
    return isRead ? { isSticky } : { isSticky, writes: namesOf(analysis) || 'the database' }
  }

  /** Undefined unless this dialect has compiled the query and nothing has changed it since. */
  templateOf(query: Query): Template | undefined {
    const compiled = query[COMPILED]
    const template = compiled?.router === this.#router ? compiled.template : undefined
    return template?.sql === query.sql && template.parameters === query.parameters ? template : undefined
  }

  /** Refuses a table that would wrongly count as unsharded. */
  checkConfigured(table: string): void {
    if (this.#guard.unconfigured.has(table))
      throw mismatch(
        `the databases have recorded a layout for ${table}, but this configuration lacks it; add it to tables`,
      )

    const similar = this.#layout.spelledLike(table)
    if (similar)
      throw mismatch(
        `the statement names ${table}, but tables has ${similar.name}; configure tables and keys by their names in the database, which CamelCasePlugin writes in snake case, or give ${table} its own entry`,
      )
  }

  /** The tables of a planned statement that have no column with the name of their shard key. */
  tablesWithoutKey({ occurrences }: Analysis): ShardedTable[] {
    const tables = new Set(occurrences.map(({ table }) => table))
    return [...tables].filter(({ name, key }) => this.#catalog.catalog.get(name)?.has(key) === false)
  }

  /** The index of the source that a hint names. */
  sourceOf(hint: Hint | undefined): number | undefined {
    if (hint?.source === undefined) return undefined
    const { sources } = this.#layout
    if (sources.includes(hint.source)) return sources.indexOf(hint.source)
    throw invalidOption('route', 'source', hint.source, sources.join(', '))
  }

  #analyse(query: Query, node: Node): Analysis {
    const analysis = new Analysis(node, this.#layout)
    for (const { name } of analysis.tables) this.checkConfigured(name)

    if (this.templateOf(query) || analysis.occurrences.length === 0) return analysis
    const message = `the compiled query on ${namesOf(analysis)} was changed or comes from another dialect, so it cannot be routed; execute the query builder`
    throw dalError('DAL_RAW_SQL', message)
  }

  #planned(query: Query, analysis: Analysis): Planned {
    const hint = query[COMPILED]?.hint
    if (hint?.everyShard) throw noRawDdl()

    const context = {
      layout: this.#layout,
      catalog: this.#catalog.catalog,
      flavor: this.#options.engine.name as Flavor,
    }
    const plan = planQuery(analysis, context, hint && { key: hint.key, source: this.sourceOf(hint) })
    const hasChanged = this.observe(analysis.tables)
    return {
      query,
      analysis,
      hint,
      isOutdated: () =>
        hasChanged() || analysis.tables.some(({ name }) => this.#guard.unconfigured.has(name)),
      plan: hint?.source === undefined ? this.#settings.checked(plan, analysis, this.#catalog.catalog) : plan,
    }
  }

  async #withIds(node: Node): Promise<{ node: Node; lastId?: unknown }> {
    const id =
      ast.is(node, 'InsertQueryNode') && node.into
        ? this.#options.ids.get(ast.tableName(node.into))
        : undefined
    if (!id) return { node }

    const { column, from } = id
    const { values, into } = node as InsertQueryNode
    if (values && !ast.is(values, 'ValuesNode') && countDefaults(node as InsertQueryNode, column) > 0) {
      const message = `INSERT … SELECT cannot generate ${ast.tableName(into!)}.${column}; select it too, or insert the rows as values`
      throw dalError('DAL_UNSUPPORTED', message)
    }

    const ids: unknown[] = []
    for (let left = countDefaults(node as InsertQueryNode, column); left > 0; left--)
      ids.push(await (typeof from === 'function' ? from() : from.take()))
    return ids.length === 0
      ? { node }
      : { node: withIds(node as InsertQueryNode, column, ids), lastId: ids.at(-1) }
  }
}

/** Taking a connection checks the schema of its source, which may outdate the plan. */
export function checkCurrent({ isOutdated, analysis }: Planned): void {
  if (isOutdated()) throw schemaChanging(namesOf(analysis), 'changed their columns before the statement ran')
}

/** Names the logical tables in an error about a source that is down. Each error passes here once. */
export function withTables(error: unknown, analysis: Analysis): unknown {
  const isDown = isFenbuError(error, 'DAL_UNAVAILABLE') || isFenbuError(error, 'DAL_CONNECTION_LOST')
  if (!isDown || analysis.tables.length === 0) return error

  const message = `the statement on ${namesOf(analysis)} failed: ${error.message}`
  return dalError(error.code, message, { cause: error.cause, outcome: error.outcome })
}
