import type { CompiledQuery, KyselyPlugin, QueryId } from 'kysely'
import { booleanOption, checkKnownOptions, invalidOption } from '../../platform/base/index.ts'
import type { Template } from '../compile/template.ts'
import { ast, noRawDdl } from '../core/index.ts'
import type { Freshness } from './replicas.ts'

/** Specifies where statements run. */
export interface Hint {
  /** Use only the shard of this key, whatever the conditions say. Inserted rows still go by their own keys. */
  readonly key?: string | number | bigint | Date
  /** Use only the source of this name. Raw SQL may then name actual tables. */
  readonly source?: string
  /**
   * Run a schema change in raw SQL on each actual table of its first `sql.table()`, or without one in each source. Write the
   * names of indexes, constraints and triggers with `sql.id()`. After a failure, the same statement resumes.
   */
  readonly everyShard?: boolean
  /** Read from the primary. */
  readonly primary?: boolean
  /** Accept a replica that lacks the latest writes of this process, as long as its lag is within `maxLagMs`. */
  readonly stale?: boolean
  /** Accept a replica only if it has the writes up to this result of `position()`, perhaps from another process. */
  readonly after?: string
}

/** A compiled query with what this module's compiler adds. `CompiledQuery.raw` makes one without. */
export interface Query extends CompiledQuery {
  /** The tree before the translations that depend on the types of columns, if any were made. */
  readonly untyped?: CompiledQuery['query']
  readonly [COMPILED]?: {
    readonly template: Template
    readonly hint: Hint | undefined
    /** The router of the dialect that compiled the query. */
    readonly router: object
  }
}

export const COMPILED: unique symbol = Symbol('fenbu.compiled')

/** Holds a hint from the plugin until the compiler, which runs right after it, takes it. */
const pendingHints = new WeakMap<QueryId, Hint>()

/** A Kysely plugin that carries a hint: `db.withPlugin(route({ key: 7 }))`. It also works on a single query. */
export function route(hint: Hint): KyselyPlugin {
  checkKnownOptions('route', hint, ['key', 'source', 'everyShard', 'primary', 'stale', 'after'])
  if ('key' in hint && (hint.key === undefined || hint.key === null))
    throw invalidOption('route', 'key', hint.key, 'a shard key')
  booleanOption('route', 'everyShard', hint.everyShard, false)
  booleanOption('route', 'primary', hint.primary, false)
  booleanOption('route', 'stale', hint.stale, false)
  if (hint.after !== undefined && !/^[\w.@/:,-]*(?: [\w.@/:,-]*)*$/.test(hint.after))
    throw invalidOption('route', 'after', hint.after, 'a result of position()')
  return {
    transformQuery({ node, queryId }) {
      pendingHints.set(queryId, { ...pendingHints.get(queryId), ...hint })
      // A subquery is transformed, but never compiled under its own id.
      queueMicrotask(() => pendingHints.delete(queryId))
      return node
    },
    transformResult: async ({ result }) => result,
  }
}

export function takeHint(queryId: QueryId): Hint | undefined {
  const hint = pendingHints.get(queryId)
  if (hint) pendingHints.delete(queryId)
  return hint
}

/** True for a statement of the schema builder, and for raw SQL with the hint `everyShard`. */
export function isSchemaChange(query: Query): boolean {
  const hint = query[COMPILED]?.hint
  if (!hint?.everyShard) return ast.isDdl(query.query)

  // Several plugins may have contributed to the hint, so `route` cannot check this.
  if (hint.key !== undefined || hint.source !== undefined)
    throw invalidOption('route', 'everyShard', true, 'false together with key or source')
  if (query.query.kind !== 'RawNode') throw noRawDdl()
  return true
}

/** Undefined if the hint asks for the primary. */
export function freshnessOf(hint: Hint | undefined, source: number): Freshness | undefined {
  if (hint?.primary) return undefined
  if (hint?.after === undefined) return hint?.stale ? 'any' : 'own-writes'
  const position = hint.after.split(' ')[source]
  return position ? { position } : undefined
}
