// A migration on shards runs outside a transaction, so its data changes outlast its failure, and a rerun would repeat them. A row of
// `fenbu_step` in the first source therefore exists from before the first such change until the migration is recorded.
import { isFenbuError } from '../../../platform/base/index.ts'
import { type Analysis, ast, codeOf, dalError, isPlainRead, type Node, rulesOf } from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import type { Connection } from '../../runtime/connection.ts'
import { createOwnTable, run, tableExists } from '../layout/own-tables.ts'

const { raw, value } = ast

const STEP = 'migration/data'

/** Raw statements that change no rows. `alter … using` computes new values, and a `select` may call any function. */
const HARMLESS =
  /^\s*(?:$|(?:show|set|reset|create|drop|comment|grant|revoke|reindex|analyze|vacuum)\b|alter\b(?!.*\busing\b))/is
/** A new table with the rows of a query, which may then replace the table that it has read. */
const FILLS_TABLE = /\bcreate\s+(?:\w+\s+){0,3}table\b[^;]*\b(?:select|as[\s(]+(?:table|values|execute))\b/i
/** The schemas and tables that Kysely's introspectors read, with functions that fenbu does not know. */
const CATALOG = /^(?:pg_catalog|information_schema|sqlite_master|sqlite_schema|pragma_\w+)$/

/** Records that the running migration has changed data, and refuses any migration while an earlier one has left that record. */
export class MigrationWrites {
  #isChecked = false
  /** True while the record is committed. */
  #isRecorded = false
  /** The statements of this migration that may have changed data. */
  #count = 0

  /** Fails if a migration has changed data and was never recorded. The migration lock excludes one that is still running. */
  async check(cluster: Cluster): Promise<void> {
    if (this.#isChecked) return
    const { control, name } = cluster.sources[0]!
    const since = await control.use(readRecord)
    if (since !== undefined)
      throw dalError(
        'DAL_MIGRATION_INTERRUPTED',
        `a migration that did not finish may have changed data since ${since}, and running it again would repeat those changes; undo them, or make the migration safe to repeat, and confirm that in ${name} with: delete from fenbu_step where step = '${STEP}'`,
      )
    this.#isChecked = true
  }

  /** Runs a statement of the migration, after the record if it may change data. Kysely sends them one at a time. */
  async run<Result>(
    cluster: Cluster,
    connection: Connection,
    root: Node,
    changesData: boolean,
    send: () => Promise<Result>,
  ): Promise<Result> {
    // Any statement of a transaction locks its file, so the record must come before it. A single file is locked from the start.
    const locksFile = connection.transaction !== undefined && rulesOf(cluster.engine.name).isFile
    const isLocked = locksFile && cluster.sources.length === 1
    if (!changesData && (!locksFile || isLocked)) return send()
    await this.check(cluster)

    const { control } = cluster.sources[0]!
    if (isLocked) await connection.use(0, {}, writeRecord)
    else if (!this.#isRecorded) {
      await control.use(writeRecord)
      this.#isRecorded = true
    }

    this.#count++
    try {
      return await send()
    } catch (error) {
      // Raw SQL may consist of several statements.
      const hasNoEffect =
        !ast.is(root, 'RawNode') && (!isFenbuError(error) || error.outcome === 'not-executed')
      if (hasNoEffect && !locksFile && --this.#count === 0) {
        this.#isRecorded = false
        // A record that stays only asks the operator for a confirmation.
        await control.use(deleteRecord).catch(() => {})
      }
      throw error
    }
  }

  /** Removes the record, in the transaction that records the migration. */
  async forget(session: Session): Promise<void> {
    if (this.#count > 0) await deleteRecord(session)
    this.#count = 0
    this.#isRecorded = false
  }
}

/** True for `create table … as select`. */
export function fillsTable(root: Node): boolean {
  if (ast.is(root, 'RawNode')) return FILLS_TABLE.test(ast.nodesOf(root).map(wordsOf).join(' '))
  return ast.is(root, 'CreateTableNode') && root.selectQuery !== undefined
}

function wordsOf(node: Node): string {
  if (ast.is(node, 'RawNode')) return withoutBodies(codeOf(node))
  return node.kind === 'SelectQueryNode' ? 'select' : ''
}

/** The body of a function does not run when it is created. */
function withoutBodies(code: string): string {
  return code.replace(/(\$\w*\$).*?\1/gs, ' ')
}

export function mayChangeData({ root, scopes }: Analysis, { engine }: Cluster): boolean {
  const rules = rulesOf(engine.name)
  if (!ast.is(root, 'RawNode')) {
    if (ast.isWrite(root) || scopes.some(({ node }) => ast.isWrite(node))) return true
    return !isPlainRead(root, rules) && !ast.nodesOf(root).some(namesCatalog)
  }

  if (fillsTable(root)) return true
  const code = withoutBodies(codeOf(root))
  if (/^\s*select\b/i.test(code) && !/;\s*\S/.test(code))
    return (
      /\binto\b/i.test(code) || !isPlainRead({ kind: 'SelectQueryNode', selections: [root] } as Node, rules)
    )
  return !code.split(';').every((statement) => HARMLESS.test(statement))
}

function namesCatalog(node: Node): boolean {
  if (!ast.is(node, 'TableNode')) return false
  const { schema, identifier } = node.table
  return CATALOG.test((schema ?? identifier).name)
}

/** The time of the first data change. */
async function readRecord(session: Session): Promise<unknown> {
  if (!(await tableExists(session, 'fenbu_step'))) return undefined
  return (await run(session, raw`select state from fenbu_step where step = ${value(STEP)}`)).rows[0]?.[0]
}

async function writeRecord(session: Session): Promise<void> {
  await createOwnTable(session, 'fenbu_step')
  if ((await readRecord(session)) !== undefined) return
  await run(session, raw`insert into fenbu_step values (${value(STEP)}, ${value(new Date().toISOString())})`)
}

async function deleteRecord(session: Session): Promise<void> {
  await run(session, raw`delete from fenbu_step where step = ${value(STEP)}`)
}
