import type { Outcome } from '../../../src/platform/base/index.ts'
import type { RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import type { RaftSettings } from '../raft/raft-settings.ts'
import type { LogOperation, LogTypes } from '../replicated-log/log-types.ts'

/** An operation in a client's session. The client first connects to the target node if necessary. */
export type TreeOperation = { readonly session: number } & (
  | { readonly f: 'put'; readonly key: string; readonly value: string }
  | { readonly f: 'cas'; readonly key: string; readonly value: string; readonly version: number }
  /** A sync followed by a read. */
  | { readonly f: 'get'; readonly key: string }
  /** A local read that sets a watch. */
  | { readonly f: 'look'; readonly key: string }
  /** Creates `count` znodes in a pipeline. */
  | { readonly f: 'row'; readonly count: number }
  /** Closes the connection, or the session. */
  | { readonly f: 'hang up' | 'leave' }
)

/** A request forwarded to the leader, or its result. Each is delivered at most once. */
export type Forward =
  | {
      readonly type: 'forward'
      readonly forward: number
      readonly epoch: number
      /** `propose` appends an entry; `report` passes data to the leader's coordinator. */
      readonly what: 'propose' | 'report'
      readonly data: Uint8Array
    }
  /** The requester must apply the log up to `index` first. */
  | {
      readonly type: 'forward-ended'
      readonly forward: number
      readonly outcome: Outcome
      readonly index: number
    }

export interface TreeSettings extends RaftSettings {
  /** Session timeouts range from 2 to 20 of these ticks. */
  readonly sessionTickMs: number
}

type OfLog = LogTypes<RaftMessage, TreeSettings>

export interface TreeTypes extends Omit<OfLog, 'operation' | 'message'> {
  message: OfLog['message'] | Forward
  operation: TreeOperation | Extract<LogOperation, { readonly f: 'transfer' }>
}
