import type { Message, NodeId, WriteId } from '../consensus/index.ts'

/** A participant, with the incarnation that did the work. After a restart that work is lost and cannot commit. */
export interface Enlisted {
  readonly node: NodeId
  readonly incarnation: number
}

/** `read-only`: the participant changed nothing, has released its locks and needs no decision. */
export type Vote = 'yes' | 'no' | 'read-only'

export type Decision = 'commit' | 'abort'

/** An atomic write of log records. */
export interface CommitWrite<Record> {
  readonly id: WriteId
  readonly records: readonly Record[]
  /** A forced write is synced at once. Others may be synced with the next forced one. */
  readonly forced: boolean
}

/** Pseudo write id of the records recovered at startup, which are already durable. */
export const RECOVERED: WriteId = 0 as WriteId

/** Effects common to both roles. They must take effect in call order. */
export interface CommitOutput<M extends Message, Record> {
  /** Makes the write durable, then reports `written`. Writes complete in id order, starting at 1. */
  persist(write: CommitWrite<Record>): void
  /** Sends a message that does not depend on a write in flight. */
  sendNow(to: NodeId, message: M & { readonly claim?: never }): void
  /** Sends once the write is durable; at once if it is already. */
  sendAfter(write: WriteId, to: NodeId, message: M): void
  /** Reports an ignored input. `reason` is a fixed string, suitable as a counter name. */
  dropped(reason: string): void
  /** Reports an event for logs and golden tests. */
  trace(event: string): void
}

/** Methods common to coordinator and participant. */
export interface CommitMachine<Input, Output, Status, Record> {
  step(input: Input, out: Output): void
  status(): Status
  /**
   * A checkpoint: the records that a restart needs, including writes in flight. The host may replace its log with them.
   */
  records(): readonly Record[]
  /** Equal for states that behave alike from `nowMs` on. `nameOf` renames nodes, for symmetry reduction. */
  fingerprint(nowMs: number, nameOf?: (id: NodeId) => string): string
}
