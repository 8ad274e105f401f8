import type { CoordinatorRecord, ParticipantRecord } from '../../../src/protocols/atomic-commit/index.ts'
import type { ExploredDisk, Fingerprint } from '../../simulator/index.ts'

/** One atomic write of a coordinator or participant. `counts` is the stock after it. */
export type CommitUnit =
  | { readonly side: 'coordinator'; readonly records: readonly CoordinatorRecord[] }
  | {
      readonly side: 'participant'
      readonly records: readonly ParticipantRecord[]
      readonly counts: readonly number[]
    }

/** The log records of a node's coordinator and participant, and its stock. */
export class CommitDisk implements ExploredDisk<CommitUnit> {
  readonly coordinator: CoordinatorRecord[]
  readonly participant: ParticipantRecord[]
  counts: readonly number[]
  /** Called with each write that becomes durable. */
  watcher: (unit: CommitUnit) => void = () => {}

  constructor(
    counts: readonly number[],
    coordinator: readonly CoordinatorRecord[] = [],
    participant: readonly ParticipantRecord[] = [],
  ) {
    this.counts = counts
    this.coordinator = [...coordinator]
    this.participant = [...participant]
  }

  write(unit: CommitUnit): void {
    if (unit.side === 'coordinator') this.coordinator.push(...unit.records)
    else {
      this.participant.push(...unit.records)
      this.counts = unit.counts
    }
    this.watcher(unit)
  }

  copy(): CommitDisk {
    return new CommitDisk(this.counts, this.coordinator, this.participant)
  }

  fingerprint(into: Fingerprint): void {
    into.value([this.counts, this.coordinator, this.participant])
  }
}
