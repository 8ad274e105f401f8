import type { RaftMessage } from '../../../src/protocols/consensus/raft/index.ts'
import type { RaftSettings } from '../raft/raft-settings.ts'
import type { LogOperation, LogTypes } from '../replicated-log/log-types.ts'

/**
 * A consumer's settlement. `reject` dead-letters the message; `keep` leaves it unacknowledged until the connection
 * closes.
 */
export type Settling = 'acknowledge' | 'requeue' | 'reject' | 'keep'

export type MqOperation =
  /** Ends when the message is confirmed. Numbers grow in the order in which messages are published. */
  | { readonly f: 'publish'; readonly number: number; readonly bytes: number }
  | { readonly f: 'take'; readonly count: number; readonly settling: Settling }
  /** The node's publisher and consumer disconnect and reconnect. */
  | { readonly f: 'reconnect' }
  /** Gets and acknowledges all messages, including dead letters. */
  | { readonly f: 'drain' }
  | Extract<LogOperation, { readonly f: 'transfer' }>

export interface MqSettings extends RaftSettings {
  /** Messages that are larger go through the log in parts. */
  readonly maxEntryBytes: number
  readonly isQuorum: boolean
  /** Consumers settle in transactions, and so learn when a settlement is durable. */
  readonly isTransactional: boolean
}

export interface MqTypes extends Omit<LogTypes<RaftMessage, MqSettings>, 'operation'> {
  operation: MqOperation
}
