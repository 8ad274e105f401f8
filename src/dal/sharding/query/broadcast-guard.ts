// The checks of broadcast tables that need the database. Both run under a lock on the table, so no change can come between.
import { statementOf } from '../../compile/template.ts'
import { type ColumnInfo, checkBroadcastCopies, dalError, type Node, rulesOf } from '../../core/index.ts'
import { quoted, type Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import type { Connection } from '../../runtime/connection.ts'

/** Checks a write against the defaults that each copy has now. Call it after the write, in its transaction. */
export async function checkWrittenCopies(
  { engine, sources }: Cluster,
  connection: Connection,
  table: string,
  node: Node,
): Promise<void> {
  if (node.kind === 'DeleteQueryNode') return

  const { readsCatalogInSnapshot } = rulesOf(engine.name)
  const read = (session: Session): Promise<ColumnInfo[]> => engine.sharding!.columnsOf(session, table)
  const copies: ColumnInfo[][] = []
  for (const [source, { control }] of sources.entries())
    copies.push(
      await connection.use(source, {}, async (session) => {
        // A transaction with an older snapshot would see older columns. But a pooler may have no second connection.
        const isCurrent =
          readsCatalogInSnapshot && (await session.scalar('show transaction_isolation')) === 'read committed'
        return isCurrent ? read(session) : control.use(read)
      }),
    )

  checkBroadcastCopies(node, table, copies)
}

/** Runs a change that would give the rows of each copy other values in `column`, unless the table has rows. */
export async function whileEmpty(
  session: Session,
  table: string,
  column: string,
  change: () => Promise<unknown>,
): Promise<void> {
  const { name: engine } = session.engine
  const name = quoted(engine, table)
  const { tableLock } = rulesOf(engine)
  if (tableLock === 'transaction') await session.query(statementOf(`lock table ${name}`))
  if (tableLock === 'session') await session.query(statementOf(`lock tables ${name} write`))

  try {
    if ((await session.scalar(`select 1 from ${name} limit 1`)) !== undefined)
      throw dalError(
        'DAL_BROADCAST_WRITE',
        `${table} is a broadcast table with rows, and the values that the database gives ${column} could differ between its copies; use a constant default or none, then set the values with an update`,
      )
    await change()
  } finally {
    if (tableLock === 'session')
      await session.query(statementOf('unlock tables')).catch(() => (session.isLost = true))
  }
}
