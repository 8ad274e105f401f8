import type * as K from 'kysely'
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
    let ctes = outerCtes
    for (const { name, expression } of query.with?.expressions ?? []) {
      const inclusive = [...ctes, this.#checkedAlias(tableName(name.table))]
      this.#visit(expression, parent, query.with!.recursive ? inclusive : ctes)
      ctes = inclusive
    }
    const items = fromItemsOf(node)
    for (const item of items) this.#relation(item, scope, ctes, 'InnerJoin')
    if (isWrite(node)) this.#write(node, items)
    for (const { table, joinType, on } of query.joins ?? []) {
      const occurrence = this.#relation(table, scope, ctes, joinType)
      if (!on) continue
      if (joinType.endsWith('InnerJoin'))
        this.filters.push({ condition: on.on, scope, targets: [...scope.occurrences] })
      else if (joinType.endsWith('LeftJoin') && occurrence)
        this.filters.push({ condition: on.on, scope, targets: [occurrence] })
      this.#visit(on, scope, ctes)
    }
    if (query.where) this.filters.push({ condition: query.where.where, scope, targets: scope.occurrences })
    eachChild(node, (child) => {
      const { kind } = child
      if (kind === 'FromNode' || kind === 'UsingNode' || kind === 'WithNode' || items.includes(child)) return
      if (kind === 'JoinNode') {
        if (is(node, 'MergeQueryNode')) this.#visit((child as K.JoinNode).on ?? child, scope, ctes)
      } else this.#visit(child, kind === 'SetOperationNode' ? parent : scope, ctes)
    })
  }

  #relation(item: Node, scope: Scope, ctes: readonly string[], joinType: K.JoinType): Occurrence | undefined {
    const [node, alias] = [withoutAlias(item), aliasOf(item)]
    const isNullable = joinType.endsWith('LeftJoin') || joinType === 'OuterApply'
    if (!is(node, 'TableNode')) {
      const next = this.scopes.length
      this.#visit(node, /^Lateral|Apply$/.test(joinType) ? scope : scope.parent, ctes)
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

  #write(node: Node, items: readonly Node[]): void {
    const tableOf = (item: Node): Table | undefined => {
      const table = withoutAlias(item)
      return is(table, 'TableNode') ? this.#layout.tables.get(tableName(table)) : undefined
    }
    const count = is(node, 'DeleteQueryNode')
      ? node.from.froms.length
      : is(node, 'UpdateQueryNode') && is(node.table, 'ListNode')
        ? node.table.items.length
        : 1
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

/** The target of a write comes first. */
function fromItemsOf(node: Node): readonly Node[] {
  if (is(node, 'SelectQueryNode')) return node.from?.froms ?? []
  if (is(node, 'InsertQueryNode')) return node.into ? [node.into] : []
  if (is(node, 'DeleteQueryNode')) return [...node.from.froms, ...(node.using?.tables ?? [])]
  if (is(node, 'MergeQueryNode')) return node.using ? [node.into, node.using.table] : [node.into]
  const { table, from } = node as K.UpdateQueryNode
  return [...(is(table, 'ListNode') ? table.items : table ? [table] : []), ...(from?.froms ?? [])]
}

function unsupported(message: string): Error {
  return dalError('DAL_UNSUPPORTED', message)
}
