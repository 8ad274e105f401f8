import type { RootOperationNode } from 'kysely'
import { needsColumnTypes, type TypedColumn, tablesOf, withColumnTypes } from '../compile/by-column-type.ts'
import { withUuidMarks } from '../compile/uuid-marks.ts'
import { ast, type Node, rulesOf } from '../core/index.ts'
import type { Engine } from '../engines/engine.ts'
import type { Session } from '../engines/session.ts'
import { COMPILED, type Query } from './query.ts'

/** What a router knows about the tables of a query. */
export interface ColumnTypes<Connection> {
  /** The names of the sharded tables. */
  readonly sharded?: ReadonlySet<string>
  /** The columns of a table that the query names; empty if it does not exist. */
  columnsOf(connection: Connection, query: Query, table: string): Promise<readonly TypedColumn[]>
  /** Reads from the primary of each source that holds a table which the query names, or would hold it. */
  inSourcesOf<Result>(
    connection: Connection,
    query: Query,
    table: string,
    read: (session: Session) => Promise<Result>,
  ): Promise<Result[]>
}

/** The query compiled again with the translations that need the types of its columns; undefined if it needs none. */
export function typedQuery<Connection>(
  query: Query,
  engine: Engine,
  router: ColumnTypes<Connection>,
  connection: Connection,
): Promise<Query> | undefined {
  return needsColumnTypes(engine.name, query.query, query)
    ? recompiled(query, engine, router, connection)
    : undefined
}

async function recompiled<Connection>(
  query: Query,
  engine: Engine,
  router: ColumnTypes<Connection>,
  connection: Connection,
): Promise<Query> {
  const original = engine.compile(query.query)
  const isUnchanged =
    original.sql === query.sql &&
    original.parameters.every((value, at) => Object.is(value, query.parameters[at]))
  // The application has edited the compiled query, so its tree no longer describes it.
  if (!isUnchanged) return query

  const node = (await typedNode(query, engine, router, connection)) as RootOperationNode
  const template = engine.compile(node, { sharded: router.sharded })
  const { sql, parameters } = template
  const compiled = query[COMPILED]
  return {
    ...query,
    query: node,
    untyped: query.query,
    sql,
    parameters,
    ...(compiled && { [COMPILED]: { ...compiled, template } }),
  }
}

async function typedNode<Connection>(
  query: Query,
  engine: Engine,
  router: ColumnTypes<Connection>,
  connection: Connection,
): Promise<Node> {
  const root = query.query
  const names = tablesOf(root)
  if (ast.isDdl(root) && rulesOf(engine.name).uuidMark !== undefined) {
    // A column in lower case would miss the capitals of an unmarked one in joins and foreign keys.
    const hasUnmarked = await router.inSourcesOf(connection, query, names[0] ?? '', (session) =>
      session.scalar(engine.sharding!.unmarkedUuidSql!),
    )
    return hasUnmarked.some(Boolean) ? root : withUuidMarks(engine.name, root)
  }

  const tables = new Map<string, readonly TypedColumn[]>()
  for (const name of names) tables.set(name, await router.columnsOf(connection, query, name))
  return withColumnTypes(root, tables)
}
