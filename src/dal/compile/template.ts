import type { QueryId, RootOperationNode } from 'kysely'
import type { Node } from '../core/index.ts'

/** SQL text with its parameters, ready for a driver. */
export interface Statement {
  readonly sql: string
  readonly parameters: readonly unknown[]
  /** A statement whose columns have the declared types that a UNION in `sql` loses. */
  readonly describe?: Statement | undefined
}

/** A place in the text where the suffix of an actual table belongs. */
export interface Hole {
  readonly at: number
  readonly table: string
}

/** A statement on logical tables. It is compiled once, however many shards it runs on. */
export interface Template extends Statement {
  readonly holes: readonly Hole[]
}

export interface CompileOptions {
  /** The names of the sharded tables. */
  readonly sharded?: ReadonlySet<string> | undefined
  /** Identifiers that get the suffix of `table` as well. */
  readonly suffixed?: { readonly table: string; readonly nodes: readonly Node[] }
  /** A value that occurs twice gets one numbered placeholder, on engines that have those. */
  readonly sharesParameters?: boolean
  /** Omits the translation of operators and time defaults. The journal of schema changes may hold entries in that form. */
  readonly asReleased?: boolean
  readonly queryId?: QueryId
}

export type Compile = (node: Node | RootOperationNode, options?: CompileOptions) => Template

export function render({ sql, parameters, holes }: Template, suffixOf: (table: string) => string): Statement {
  let text = ''
  let start = 0
  for (const { at, table } of holes) {
    text += `${sql.slice(start, at)}_${suffixOf(table)}`
    start = at
  }
  return { sql: text + sql.slice(start), parameters }
}

export function statementOf(sql: string, ...parameters: readonly unknown[]): Statement {
  return { sql, parameters }
}
