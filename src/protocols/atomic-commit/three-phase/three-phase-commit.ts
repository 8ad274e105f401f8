import type { NodeId } from '../../consensus/index.ts'
import type { AtomicCommit } from '../atomic-commit.ts'
import { startCoordinator } from '../coordinator/coordinator-base.ts'
import { startParticipant } from '../participant/participant-base.ts'
import type { CoordinatorRecord, ParticipantRecord } from '../records.ts'
import type { TransactionId } from '../transaction-id.ts'
import { BackupCoordinator } from './backup-coordinator.ts'
import { ThreePhaseCoordinator } from './coordinator.ts'
import type { ThreePhaseMessage } from './messages.ts'
import { ThreePhaseParticipant } from './participant.ts'
import type { Termination } from './termination.ts'

/**
 * Exceeds the longest pause of a live coordinator with default options, which a backup coordinator could contradict.
 */
const DOUBT_MS = 15_000

/**
 * Three-phase commit, for teaching and comparison: participants can finish without the coordinator, with failure modes
 * that depend on `termination`. To avoid blocking in production, use 2PC with a replicated decision log.
 */
export function threePhaseCommit(termination: Termination): AtomicCommit<ThreePhaseMessage> {
  return {
    name: `3pc, ${termination}`,
    coordinator: (start) =>
      new ThreePhaseCoordinator(startCoordinator(start), termination, precommitted(start.records)),
    participant({ options, ...start }) {
      const base = startParticipant({ ...start, options: { doubtMs: DOUBT_MS, ...options } })
      const backup = new BackupCoordinator(base, termination, new Set(base.status().inDoubt))
      return new ThreePhaseParticipant(base, backup, ends(start.records))
    },
  }
}

/** The recovered transactions in the PRECOMMIT phase, with their participants. */
function precommitted(records: readonly CoordinatorRecord[]): Map<TransactionId, readonly NodeId[]> {
  const found = new Map<TransactionId, readonly NodeId[]>()
  for (const record of records) {
    if (record.type === 'precommit') found.set(record.transaction, record.participants)
    else if (record.type !== 'epoch') found.delete(record.transaction)
  }
  return found
}

/** The outcomes of the finished transactions in a participant's log. */
function ends(records: readonly ParticipantRecord[]): Map<TransactionId, 'committed' | 'aborted'> {
  const committed = new Set<TransactionId>()
  const found = new Map<TransactionId, 'committed' | 'aborted'>()
  for (const { type, transaction } of records) {
    if (type === 'committed') committed.add(transaction)
    else if (type === 'ended') found.set(transaction, committed.has(transaction) ? 'committed' : 'aborted')
  }
  return found
}
