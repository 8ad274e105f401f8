import type { ModelDisk } from '../../simulator/index.ts'
import type { CommitDisk, CommitUnit } from '../atomic-commit/commit-disk.ts'
import type { LogDisk, LogUnit } from '../replicated-log/log-disk.ts'

/** The durable state of one node: its replica of the shared log and its participant's records. */
export class SharedLogDisk implements ModelDisk<LogUnit | CommitUnit> {
  readonly log: LogDisk
  readonly own: CommitDisk

  constructor(log: LogDisk, own: CommitDisk) {
    this.log = log
    this.own = own
  }

  write(unit: LogUnit | CommitUnit): void {
    if ('side' in unit) this.own.write(unit)
    else this.log.write(unit)
  }

  copy(): SharedLogDisk {
    return new SharedLogDisk(this.log.copy(), this.own.copy())
  }
}
