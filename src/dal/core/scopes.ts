import type * as K from 'kysely'
import { assert } from '../../platform/base/index.ts'
import { aliasOf, eachChild, is, isWrite, type Node, tableName, withoutAlias } from './ast.ts'
import { dalError } from './errors.ts'
import type { Layout, ShardedTable, Table } from './layout.ts'
import { codeOf, isDirection } from './raw-sql.ts'

/** One use of a sharded table in a FROM, JOIN or USING clause, or as the target of a write. */
export interface Occurrence {
  readonly table: ShardedTable
  /** The right side of a left join: it cannot drive a fan-out. */
  readonly isNullable: boolean
}

/** One SELECT, UPDATE or DELETE with the names that its conditions can use. */
export interface Scope {
  readonly node: Node
  readonly parent: Scope | undefined
  /** By alias, or else by table name; `name` is undefined for a derived table. */
  readonly relations: Map<string, Relation>
  readonly occurrences: Occurrence[]
}

export interface Relation {
  readonly name?: string
  readonly occurrence?: Occurrence | undefined
  /** The scope of a derived table, unless it is the right side of a left join. */
  readonly derived?: Scope | undefined
}

/** A WHERE or ON condition. Only those rows of `targets` that satisfy it can contribute to the result. */
export interface Filter {
  readonly condition: Node
  readonly scope: Scope
  readonly targets: readonly Occurrence[]
}

/** The tables that a statement uses, in all its scopes. */
export class Analysis {
  readonly root: Node
  /** The root scope comes first. */
  readonly scopes: Scope[] = []
  readonly occurrences: Occurrence[] = []
  readonly filters: Filter[] = []
  /** All tables by name, also those that are not configured. */
  readonly tables: Table[] = []
  /** The table that the root statement writes. */
  target: Table | undefined
  /** A configured table that a fragment names by `sql.table()`, where no condition can be attributed to it. */
  tableInRaw: Table | undefined
  /** A configured table whose name is in the text of a fragment. */
  tableInText: Table | undefined
  readonly #layout: Layout

  constructor(root: Node, layout: Layout) {
    this.root = root
    this.#layout = layout
    this.#visit(root, undefined, [])
  }

  /** The scope of a statement that is a SELECT or a write. */
  get rootScope(): Scope {
    const [scope] = this.scopes
    assert(scope?.node === this.root, 'the statement is a SELECT or a write')
    return scope
  }

  /** The occurrence of `target`, for a write to a sharded table. */
  get targetOccurrence(): Occurrence {
    const [occurrence] = this.rootScope.occurrences
    assert(
      occurrence !== undefined && occurrence.table === this.target,
      'the statement writes a sharded table',
    )
    return occurrence
  }

  /** `ctes` are the names of the common table expressions that the node can use. They hide tables of the same name. */
  #visit(node: Node, scope: Scope | undefined, ctes: readonly string[]): void {
    if (node.kind === 'SelectQueryNode' || isWrite(node)) this.#query(node, scope, ctes)
    else {
      if (is(node, 'RawNode')) this.#raw(node)
      eachChild(node, (child) => this.#visit(child, scope, ctes))
    }
  }

  #query(node: Node, parent: Scope | undefined, outerCtes: readonly string[]): void {
    const query = node as Partial<Omit<K.SelectQueryNode, 'kind'>>
    const scope: Scope = { node, parent, relations: new Map(), occurrences: [] }
    this.scopes.push(scope)
    const ctes = query.with ? this.#with(query.with, parent, outerCtes) : outerCtes

    const items = fromItemsOf(node)
    for (const item of items) this.#relation(item, scope, ctes, 'InnerJoin')
    if (isWrite(node)) this.#write(node, items)
    for (const join of query.joins ?? []) this.#join(join, scope, ctes)
    if (query.where) this.filters.push({ condition: query.where.where, scope, targets: scope.occurrences })

    // The remaining clauses may have subqueries and raw SQL.
    eachChild(node, (child) => {
      const { kind } = child
      if (kind === 'FromNode' || kind === 'UsingNode' || kind === 'WithNode' || items.includes(child)) return
      if (kind === 'JoinNode') {
        // Kysely holds the USING of a MERGE as a join, which is not among `joins`.
        if (is(node, 'MergeQueryNode')) this.#visit((child as K.JoinNode).on ?? child, scope, ctes)
        return
      }
      // The other side of a UNION cannot use the tables of this side.
      this.#visit(child, kind === 'SetOperationNode' ? parent : scope, ctes)
    })
  }

  /** Visits the common table expressions, and returns the names that the query can use. */
  #with(
    { expressions, recursive }: K.WithNode,
    parent: Scope | undefined,
    outer: readonly string[],
  ): readonly string[] {
    let ctes = outer
    for (const { name, expression } of expressions) {
      const withOwnName = [...ctes, this.#checkedAlias(tableName(name.table))]
      this.#visit(expression, parent, recursive ? withOwnName : ctes)
      ctes = withOwnName
    }
    return ctes
  }

  #join({ table, joinType, on }: K.JoinNode, scope: Scope, ctes: readonly string[]): void {
    const occurrence = this.#relation(table, scope, ctes, joinType)
    if (!on) return

    // The ON of an inner join removes rows of all tables so far. That of a left join keeps every row of the left side.
    if (joinType.endsWith('InnerJoin'))
      this.filters.push({ condition: on.on, scope, targets: [...scope.occurrences] })
    else if (joinType.endsWith('LeftJoin') && occurrence)
      this.filters.push({ condition: on.on, scope, targets: [occurrence] })
    this.#visit(on, scope, ctes)
  }

  /** Adds an item of FROM or JOIN to its scope. Returns its occurrence if it is a sharded table. */
  #relation(item: Node, scope: Scope, ctes: readonly string[], joinType: K.JoinType): Occurrence | undefined {
    const node = withoutAlias(item)
    const alias = aliasOf(item)
    const isNullable = joinType.endsWith('LeftJoin') || joinType === 'OuterApply'

    if (!is(node, 'TableNode')) {
      // Only a lateral derived table can use the tables beside it. Its scope is the first that the visit adds.
      const isLateral = /^Lateral|Apply$/.test(joinType)
      const next = this.scopes.length
      this.#visit(node, isLateral ? scope : scope.parent, ctes)
      const derived = is(node, 'SelectQueryNode') && !isNullable ? this.scopes[next] : undefined
      if (alias !== undefined) scope.relations.set(this.#checkedAlias(alias), { derived })
      return undefined
    }

    const name = tableName(node)
    if (alias !== undefined && alias !== name) this.#checkedAlias(alias)
    const table = ctes.includes(name) ? undefined : this.#table(node)
    const occurrence = table?.type === 'sharded' ? { table, isNullable } : undefined

    scope.relations.set(alias ?? name, { name, occurrence })
    if (occurrence) {
      scope.occurrences.push(occurrence)
      this.occurrences.push(occurrence)
    }
    return occurrence
  }

  #table(node: K.TableNode): Table {
    const name = tableName(node)
    const configured = this.#layout.tables.get(name)
    if (configured && node.table.schema)
      throw unsupported(`${name} is named with a schema; select the schema in the URL of each source instead`)

    // SQLite would find the first copy of a broadcast table under another case.
    const similar = configured ? undefined : this.#layout.tablesIn(name)[0]
    if (similar?.name.toLowerCase() === name.toLowerCase())
      throw unsupported(`${name} is configured as ${similar.name}; use that spelling`)

    const table = configured ?? { type: 'unsharded', name, source: 0 }
    if (!this.tables.includes(table)) this.tables.push(table)
    return table
  }

  /** Sets `target` if a write changes a sharded or a broadcast table. */
  #write(node: Node, items: readonly Node[]): void {
    const tableOf = (item: Node): Table | undefined => {
      const table = withoutAlias(item)
      return is(table, 'TableNode') ? this.#layout.tables.get(tableName(table)) : undefined
    }
    const count = targetCountOf(node)
    const target = items
      .slice(0, count)
      .map(tableOf)
      .find((table) => table && table.type !== 'unsharded')
    if (!target) return

    if (node !== this.root || count > 1 || is(node, 'MergeQueryNode'))
      throw unsupported(
        `${target.name} cannot be written by MERGE, by a nested statement or together with another table; use a separate INSERT, UPDATE or DELETE`,
      )
    this.target = target
  }

  /** Finds the configured tables that a fragment names. */
  #raw(node: K.RawNode): void {
    if (node.sqlFragments.length === 1 && isDirection(node.sqlFragments[0])) return
    this.tableInText ??= this.#layout.tablesIn(codeOf(node)).find((table) => this.#needsRouting(table))

    for (const parameter of node.parameters) {
      if (is(parameter, 'IdentifierNode'))
        this.tableInText ??= this.#layout.tablesIn(parameter.name).find((table) => this.#needsRouting(table))
      if (!is(parameter, 'TableNode') || !this.#layout.tables.has(tableName(parameter))) continue
      const table = this.#table(parameter)
      if (table.type === 'sharded') this.occurrences.push({ table, isNullable: false })
      if (table.type !== 'unsharded' && this.#needsRouting(table)) this.tableInRaw ??= table
    }
  }

  /** Any source can read a broadcast table, and raw SQL goes to the first source. */
  #needsRouting(table: Table): boolean {
    if (table.type === 'sharded') return true
    if (table.type === 'unsharded') return table.source !== 0
    return is(this.root, 'RawNode') && !/^\s*select\b[^;]*;?\s*$/i.test(codeOf(this.root))
  }

  /** The compiler renames every table reference that has the name of a sharded table. */
  #checkedAlias(alias: string): string {
    if (!this.#layout.tables.has(alias)) return alias
    throw unsupported(`the alias ${alias} hides the configured table of that name; choose another alias`)
  }
}

/** The tables of a statement, for error messages. */
export function namesOf({ tables }: Analysis): string {
  return [...new Set(tables.map(({ name }) => name))].join(', ')
}

/** The tables that a statement lists outside its joins. The targets of a write come first. */
function fromItemsOf(node: Node): readonly Node[] {
  if (is(node, 'SelectQueryNode')) return node.from?.froms ?? []
  if (is(node, 'InsertQueryNode')) return node.into ? [node.into] : []
  if (is(node, 'DeleteQueryNode')) return [...node.from.froms, ...(node.using?.tables ?? [])]
  if (is(node, 'MergeQueryNode')) return node.using ? [node.into, node.using.table] : [node.into]
  const { table, from } = node as K.UpdateQueryNode
  const froms = from?.froms ?? []
  if (is(table, 'ListNode')) return [...table.items, ...froms]
  return table ? [table, ...froms] : froms
}

/** The number of tables that a write changes. MySQL allows several, as in `update a, b set …`. */
function targetCountOf(write: Node): number {
  if (is(write, 'DeleteQueryNode')) return write.from.froms.length
  if (is(write, 'UpdateQueryNode') && is(write.table, 'ListNode')) return write.table.items.length
  return 1
}

function unsupported(message: string): Error {
  return dalError('DAL_UNSUPPORTED', message)
}
