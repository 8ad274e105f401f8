import type { LiveNode } from '../../../simulator/index.ts'
import type { CommitUnit } from '../../atomic-commit/commit-disk.ts'
import type { CommitNode } from '../../atomic-commit/commit-node.ts'
import type { CommitTypes } from '../../atomic-commit/commit-types.ts'

/** The displayed state of a coordinator or participant. */
export interface CommitView {
  readonly isUp: boolean
  /** Its log records, oldest first. */
  readonly records: readonly RecordView[]
  /** Stock count of the transferred item, without the change of a transaction that holds its lock. */
  readonly count: number
  /** The count with that change. */
  readonly uncommittedCount: number
  /** True while a transaction holds its lock. */
  readonly isLocked: boolean
}

export interface RecordView {
  readonly side: CommitUnit['side']
  readonly type: CommitUnit['records'][number]['type']
  /** Whether it would be there after a crash. */
  readonly isDurable: boolean
}

/** The item that the scenes transfer. */
export const ITEM = 0

export function commitView({ core, disk, pendingWrites }: LiveNode<CommitTypes>): CommitView {
  const node = core as CommitNode | undefined
  const views = (units: readonly CommitUnit[], isDurable: boolean): RecordView[] =>
    units.flatMap(({ side, records }) => records.map(({ type }) => ({ side, type, isDurable })))
  const written: readonly CommitUnit[] = [
    { side: 'coordinator', records: disk.coordinator },
    { side: 'participant', records: disk.participant, counts: disk.counts },
  ]
  const uncommittedCount = (node?.counts ?? disk.counts)[ITEM]!
  const isLocked = node !== undefined && node.participant.stock.lockedBy.length > 0
  const prepared = [...written, ...pendingWrites]
    .flatMap(({ records }): readonly CommitUnit['records'][number][] => records)
    .findLast((record) => record.type === 'prepared')
  return {
    isUp: node !== undefined,
    records: [...views(written, true), ...views(pendingWrites, false)],
    count: (isLocked ? prepared?.undo[1] : undefined) ?? uncommittedCount,
    uncommittedCount,
    isLocked,
  }
}
