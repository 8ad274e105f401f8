import type { ReferencesNode } from 'kysely'
import { isSqlRefusal } from '../../../sql/connection/index.ts'
import { statementOf } from '../../compile/template.ts'
import { actualName, ast, dalError, type Layout, type Node } from '../../core/index.ts'
import { quoted, type Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'

const COLLATION_OF = `select collation_name from information_schema.columns
where table_schema = database() and table_name = ? and column_name = ?`

/** Refuses a `createTable` on MySQL that would succeed in only some shards with the first source's collation. */
export async function checkCollation(
  { sources }: Cluster,
  layout: Layout,
  node: Node,
  collation: string,
): Promise<void> {
  const table = ast.is(node, 'CreateTableNode') && layout.tables.get(ast.tableName(node.table))
  if (!table) return
  const used = new Set(layout.shardsOf(table).map(({ source }) => source))

  for (const source of used) {
    const { control, name } = sources[source]!
    if (await control.use((session) => knows(session, collation))) continue
    throw dalError(
      'DAL_COLLATION',
      `${table.name} would get the collation ${collation} of ${sources[0]!.name}, which ${name} does not know; name one that all sources know, with modifyEnd(sql\`collate …\`), or make it the default of every database`,
    )
  }

  const references = ast.nodesOf(node).filter(({ kind }) => kind === 'ReferencesNode') as ReferencesNode[]
  for (const reference of references) {
    const parent = layout.tables.get(ast.tableName(reference.table))
    if (!parent) continue
    const shards = layout.shardsOf(parent).filter(({ source }) => used.has(source))

    for (const { column } of reference.columns) {
      const found = new Set<string>()
      for (const shard of shards) {
        const statement = statementOf(COLLATION_OF, actualName(parent.name, shard), column.name)
        const { rows } = await sources[shard.source]!.control.use((session) => session.query(statement))
        if (rows[0]) found.add(String(rows[0][0]))
      }
      if (found.size <= 1) continue
      throw dalError(
        'DAL_COLLATION',
        `a foreign key of ${table.name} refers to ${parent.name}.${column.name}, whose shards have the collations ${[...found].join(' and ')}; convert that column to ${collation} in every source first`,
      )
    }
  }
}

async function knows(session: Session, collation: string): Promise<boolean> {
  const [characterSet] = collation.split('_')
  try {
    await session.scalar(`select convert('' using ${characterSet}) collate ${quoted('mysql', collation)}`)
    return true
  } catch (error) {
    if (isSqlRefusal('mysql', error)) return false
    throw error
  }
}
