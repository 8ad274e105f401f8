import { type FenbuError, isFenbuError, type Timer, type Timers } from '../../platform/base/index.ts'
import { mqError } from '../../protocols/amqp/index.ts'
import type { Replica } from '../cluster/index.ts'
import type { EntryLog } from './core/index.ts'

/** Retry interval while the log is overloaded or full, in ms. */
const RETRY_MS = 20
/** Errors after which a proposal is retried: the disk is behind (`BUSY`), or out of space (`FULL`). */
const BUSY: ReadonlySet<string> = new Set(['CLUSTER_OVERLOADED', 'STORAGE_OVERLOADED'])
const FULL: ReadonlySet<string> = new Set(['STORAGE_DISK_FULL', 'STORAGE_LOG_FULL'])

interface Proposal {
  readonly entry: Uint8Array
  readonly ended: (error?: FenbuError) => void
}

/**
 * Adapts a `Replica` to the broker's log interface. A proposal that the log cannot accept yet is retried, and later
 * ones queue behind it. A temporarily full disk therefore loses neither messages nor acknowledgements.
 */
export class ReplicaAdapter implements EntryLog {
  replica: Pick<Replica<void>, 'maxEntryBytes' | 'submit'> | undefined
  /** Called when the log runs out of space, and when it has space again. */
  onShortage: (isShort: boolean) => void = () => undefined
  /** Called before a proposal fails although it may be durable. */
  onUnknown: (reason: string) => void = () => undefined
  /** Called with the size of each proposed entry. */
  onProposed: (bytes: number) => void = () => undefined
  readonly #timers: Timers
  readonly #held: Proposal[] = []
  #waitingBytes = 0
  #retry: Timer | undefined
  #closed: FenbuError | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  get maxEntryBytes(): number {
    return this.replica!.maxEntryBytes
  }

  get waitingBytes(): number {
    return this.#waitingBytes
  }

  propose(entry: Uint8Array, ended: (error?: FenbuError) => void): void {
    this.#waitingBytes += entry.length
    this.onProposed(entry.length)
    this.#submit({ entry, ended })
  }

  /** Stops proposing, and fails the queued proposals as not executed. */
  close(): void {
    this.#retry?.cancel()
    this.#closed = mqError('MQ_CONNECTION_FORCED', 'the broker has stopped', { outcome: 'not-executed' })
    for (const proposal of this.#held.splice(0)) this.#end(proposal, this.#closed)
  }

  #submit(proposal: Proposal): void {
    if (this.#closed) {
      this.#end(proposal, this.#closed)
      return
    }
    // Queue it even if it would fit, to preserve the order.
    if (this.#held.length > 0) {
      this.#held.push(proposal)
      return
    }
    try {
      this.replica!.submit(proposal.entry, (end) => {
        if (end.type === 'unknown') this.onUnknown(end.reason)
        if (end.type === 'committed') this.#end(proposal)
        else this.#end(proposal, mqError('MQ_INTERNAL_ERROR', end.reason))
      })
    } catch (error) {
      if (!isFenbuError(error)) throw error
      if (FULL.has(error.code)) this.onShortage(true)
      if (FULL.has(error.code) || BUSY.has(error.code)) this.#hold(proposal)
      else this.#end(proposal, error)
    }
  }

  #hold(proposal: Proposal): void {
    this.#held.push(proposal)
    this.#retry ??= this.#timers.after(RETRY_MS, () => {
      this.#retry = undefined
      for (const held of this.#held.splice(0)) this.#submit(held)
      if (this.#held.length === 0) this.onShortage(false)
    })
  }

  #end({ entry, ended }: Proposal, error?: FenbuError): void {
    this.#waitingBytes -= entry.length
    ended(error)
  }
}
