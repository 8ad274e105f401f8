import type { Outcome } from '../../../src/platform/base/index.ts'
import type { RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import type { ModelTypes } from '../../simulator/index.ts'
import type { CommitUnit } from '../atomic-commit/commit-disk.ts'
import type { Envelope } from '../atomic-commit/commit-types.ts'
import type { Transfer } from '../atomic-commit/transfer.ts'
import type { RaftSettings } from '../raft/raft-settings.ts'
import type { LogUnit } from '../replicated-log/log-disk.ts'
import type { LogTypes } from '../replicated-log/log-types.ts'
import type { SharedLogDisk } from './shared-log-disk.ts'

/** A proposal forwarded to the log's leader, or its result. Neither is retransmitted. */
export type Forward =
  | { readonly type: 'propose'; readonly forward: number; readonly data: Uint8Array }
  /** `index` is that of the entry, or 0 if it was refused. */
  | { readonly type: 'proposed'; readonly forward: number; readonly outcome: Outcome; readonly index: number }

export interface SharedLogTypes extends ModelTypes {
  message: LogTypes<RaftMessage>['message'] | Envelope | Forward
  unit: LogUnit | CommitUnit
  disk: SharedLogDisk
  /** With `takesOver`, a node that is not the coordinator first becomes it. */
  operation: Transfer & { readonly takesOver: boolean }
  settings: RaftSettings
}
