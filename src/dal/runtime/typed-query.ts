import type { RootOperationNode } from 'kysely'
import { needsColumnTypes, type TypedColumn, tablesOf, withColumnTypes } from '../compile/by-column-type.ts'
import type { Engine } from '../engines/engine.ts'
import { COMPILED, type Query } from './query.ts'

/** What a router knows about the tables of a query. */
export interface ColumnTypes<Connection> {
  /** The names of the sharded tables. */
  readonly sharded?: ReadonlySet<string>
  /** The columns of a table that the query names; empty if it does not exist. */
  columnsOf(connection: Connection, query: Query, table: string): Promise<readonly TypedColumn[]>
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
  const tables = new Map<string, readonly TypedColumn[]>()
  for (const table of tablesOf(query.query))
    tables.set(table, await router.columnsOf(connection, query, table))
  const node = withColumnTypes(query.query, tables) as RootOperationNode
  const template = engine.compile(node, { sharded: router.sharded })
  const { sql, parameters } = template
  const compiled = query[COMPILED]
  return {
    ...query,
    query: node,
    sql,
    parameters,
    ...(compiled && { [COMPILED]: { ...compiled, template } }),
  }
}
