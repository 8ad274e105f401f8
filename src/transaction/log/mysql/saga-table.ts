import { shownError } from '../../../platform/base/index.ts'
import {
  classifySqlError,
  engineError,
  type MysqlEngine,
  mysqlTableOf,
} from '../../../platform/engines/index.ts'
import { NOW_MS } from '../../../platform/sql/index.ts'
import type { Returned, SagaEntry, SagaTable } from '../saga-table.ts'

/** Most characters of steps in an insert of several sagas. In hexadecimal UTF-8 they stay below `max_allowed_packet`. */
const INSERT_LENGTH_MAX = 512 * 1024

/** The statistics usually describe an almost empty log, whose scan would lock every row. */
const LISTED = 'fenbu_saga force index (primary) where gid in $1'

/** The table on MySQL, which has no `returning`. `onWritten` is called after each write that a saga relies on. */
export function mysqlSagaTable(engine: MysqlEngine, onWritten: () => void = () => {}): SagaTable {
  /** A duplicate fails the whole statement, so the halves of the batch are then inserted apart. */
  async function insert(sagas: readonly SagaEntry[]): Promise<Set<string>> {
    const length = sagas.reduce((sum, [, steps]) => sum + steps.length, 0)
    if (sagas.length === 1 || length <= INSERT_LENGTH_MAX) {
      const given = mysqlTableOf(sagas.map(([gid, steps]) => ({ gid, steps })))
      try {
        await engine.write(
          `insert into fenbu_saga (gid, steps, begun_ms) select gid, steps, ${NOW_MS.mysql} from ${given} as given`,
        )
        onWritten()
        return new Set(sagas.map(([gid]) => gid))
      } catch (error) {
        if (classifySqlError('mysql', Object(error).cause) !== 'duplicate-key') throw error
        if (sagas.length === 1) return new Set()
      }
    }

    const middle = Math.ceil(sagas.length / 2)
    return new Set([...(await insert(sagas.slice(0, middle))), ...(await insert(sagas.slice(middle)))])
  }

  /** The attempt keeps the read from returning a saga that another process has leased since the update. */
  async function readBack<Row>(gid: unknown, { columns, attempt }: Returned): Promise<readonly Row[]> {
    try {
      return await engine.read<Row>(`select ${columns} from fenbu_saga where gid = $1 and attempt = $2`, [
        gid,
        attempt,
      ])
    } catch (cause) {
      const text = `${engine.url}: the saga ${gid} could not be read back: ${shownError(cause)}`
      throw engineError('ENGINE_UNREACHABLE', text, { cause, outcome: 'unknown' })
    }
  }

  return {
    nowMs: NOW_MS.mysql,
    isOpen: 'due_ms is null',
    textType: 'char',
    select: (text, values) => engine.read(text, values),
    insert,
    async update<Row>(text: string, values: readonly unknown[], returned?: Returned) {
      const [gid] = values
      if ((await engine.write(text, values)) === 0) return []
      onWritten()
      return returned ? await readBack<Row>(gid, returned) : [{ gid } as Row]
    },
    delete: (gids) => engine.write(`delete fenbu_saga from ${LISTED}`, [gids]),
    existing: async (gids) =>
      gids.length === 0 ? [] : await engine.read(`select gid from ${LISTED}`, [gids]),
  }
}
