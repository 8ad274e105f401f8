import type { Brand } from '../../platform/base/index.ts'
import type { NodeId } from '../consensus/index.ts'

/**
 * A globally unique transaction id: `coordinator/epoch/number`. The id alone, for example in a database's list of
 * prepared transactions, identifies the coordinator to ask.
 */
export type TransactionId = Brand<string, 'TransactionId'>

export interface TransactionName {
  readonly coordinator: NodeId
  /** Epoch of the coordinator that began the transaction. */
  readonly epoch: number
  /** Counted from 1 in each epoch. */
  readonly number: number
}

export function transactionId({ coordinator, epoch, number }: TransactionName): TransactionId {
  return `${coordinator}/${epoch}/${number}` as TransactionId
}

/** Returns undefined for a malformed id, which a peer may send. */
export function parseTransactionId(id: TransactionId): TransactionName | undefined {
  const [, coordinator, epoch, number] = /^(.+)\/([1-9]\d{0,14})\/([1-9]\d{0,14})$/s.exec(id) ?? []
  if (coordinator === undefined) return undefined
  return { coordinator: coordinator as NodeId, epoch: Number(epoch), number: Number(number) }
}
