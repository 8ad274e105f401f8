import { classifySqlError, type MysqlEngine, mysqlTableOf } from '../../../sql/connection/index.ts'
import { NOW_MS } from '../../../sql/index.ts'
import type { Returned, SagaEntry, SagaTable } from '../saga-table.ts'
import { confirmOnPrimary } from './demoted-primary.ts'

/** Most characters of steps in an insert of several sagas. In hexadecimal UTF-8 they stay below `max_allowed_packet`. */
const INSERT_LENGTH_MAX = 512 * 1024

/** The statistics usually describe an almost empty log, whose scan would lock every row. */
const LISTED = 'fenbu_saga force index (primary) where gid in $1'

interface SagaWriter {
  /** True for an account that can write to a demoted primary. Each of its writes is then read back from the primary. */
  readonly isPrivileged?: boolean
  /** Called after each write that a saga relies on. */
  onWritten?(): void
}

/** The table on MySQL, which has no `returning`. */
export function mysqlSagaTable(engine: MysqlEngine, { isPrivileged, onWritten }: SagaWriter = {}): SagaTable {
  const has = async (condition: string, values: readonly unknown[]): Promise<boolean> =>
    (await engine.read(`select gid from fenbu_saga where ${condition}`, values)).length > 0

  async function confirm(gid: unknown, isThere: () => Promise<boolean>): Promise<void> {
    if (isPrivileged) await confirmOnPrimary(engine, `the saga ${gid}`, isThere)
  }

  /** A duplicate fails the whole statement, so the halves of the batch are then inserted apart. */
  async function insert(sagas: readonly SagaEntry[]): Promise<Set<string>> {
    const length = sagas.reduce((sum, [, steps]) => sum + steps.length, 0)
    if (sagas.length === 1 || length <= INSERT_LENGTH_MAX) {
      const given = mysqlTableOf(sagas.map(([gid, steps]) => ({ gid, steps })))
      try {
        await engine.write(
          `insert into fenbu_saga (gid, steps, begun_ms) select gid, steps, ${NOW_MS.mysql} from ${given} as given`,
        )
        const [first] = sagas[0]!
        await confirm(first, () => has('gid = $1', [first]))
        onWritten?.()
        return new Set(sagas.map(([gid]) => gid))
      } catch (error) {
        if (classifySqlError('mysql', Object(error).cause) !== 'duplicate-key') throw error
        if (sagas.length === 1) return new Set()
      }
    }

    const middle = Math.ceil(sagas.length / 2)
    return new Set([...(await insert(sagas.slice(0, middle))), ...(await insert(sagas.slice(middle)))])
  }

  /** Leaves out a saga that another process has leased or deleted since the update. An earlier attempt shows a lost update. */
  async function readBack<Row>(gid: unknown, { columns, attempt }: Returned): Promise<readonly Row[]> {
    let rows: readonly (Row & { readonly attempt: string })[] = []
    await confirmOnPrimary(engine, `the saga ${gid}`, async () => {
      rows = await engine.read(`select ${columns} from fenbu_saga where gid = $1`, [gid])
      return rows.every((row) => Number(row.attempt) >= attempt)
    })
    return rows.filter((row) => Number(row.attempt) === attempt)
  }

  return {
    nowMs: NOW_MS.mysql,
    isOpen: 'due_ms is null',
    textType: 'char',
    select: (text, values) => engine.read(text, values),
    insert,
    async update<Row>(text: string, values: readonly unknown[], returned?: Returned) {
      const [gid] = values
      if ((await engine.write(text, values)) === 0) {
        // A demoted primary lacks the sagas that began on the new one.
        const condition = text.split(/\swhere /).at(-1)!
        await confirm(gid, async () => !(await has(condition, values)))
        return []
      }

      onWritten?.()
      if (returned) return await readBack<Row>(gid, returned)
      await confirm(gid, () => has('gid = $1 and steps = $2', values))
      return [{ gid } as Row]
    },
    delete: (gids) => engine.write(`delete fenbu_saga from ${LISTED}`, [gids]),
    existing: async (gids) =>
      gids.length === 0 ? [] : await engine.read(`select gid from ${LISTED}`, [gids]),
  }
}
