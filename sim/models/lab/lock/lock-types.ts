import type { FencingToken, QueueEntry } from '../../../../src/lock/core/index.ts'
import type { ModelTypes } from '../../../simulator/index.ts'
import type { RecordDisk } from '../small-model.ts'

export const SERVICE = 0
export const CLIENT_A = 1
export const CLIENT_B = 2
export const STORAGE = 3

/** Time after which the service expires a session that sends no keepalive. */
export const TTL_MS = 200

export interface LockTypes extends ModelTypes {
  message: LockMessage
  unit: LockRecord
  disk: RecordDisk<LockRecord>
  operation: { readonly value: string }
  settings: { readonly checksTokens: boolean }
}

/** `id` names one acquisition. */
export type LockMessage =
  | { readonly type: 'Acquire' | 'KeepAlive' | 'Release' | 'Expired'; readonly id: string }
  | { readonly type: 'Granted'; readonly id: string; readonly token: FencingToken }
  /** Answers a keepalive. It repeats the token of a holder, in case Granted was lost. */
  | { readonly type: 'Renewed'; readonly id: string; readonly token: FencingToken | undefined }
  | { readonly type: 'Write'; readonly id: string; readonly value: string; readonly token: FencingToken }
  | { readonly type: 'Written' | 'Fenced'; readonly id: string }

/** The durable state of the service (the first two fields) or of the storage (the last). */
export interface LockRecord {
  readonly queue: readonly Waiter[]
  readonly lastToken: bigint
  readonly writes: readonly { readonly value: string; readonly token: FencingToken }[]
}

export interface Waiter extends QueueEntry {
  readonly node: number
  readonly token: FencingToken
}

export const EMPTY: LockRecord = { queue: [], lastToken: 0n, writes: [] }
