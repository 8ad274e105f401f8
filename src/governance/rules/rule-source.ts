import type { AsyncClosable, FenbuError } from '../../platform/base/index.ts'
import type { RuleBook } from '../core/index.ts'

/** Rules in force. */
export interface RulesInForce {
  /** Rises with each change: the store's own number where there is one, otherwise counted by the source. */
  readonly version: number
  readonly book: RuleBook
}

export interface RuleReadyOptions {
  /** Aborting ends the wait, and rejects with the signal's reason. */
  readonly signal?: AbortSignal
  /** Default 5,000. */
  readonly timeoutMs?: number
}

/** A watched source of rules. After any failure, the last good rules stay in force. */
export interface RuleSource extends AsyncClosable {
  /** For messages: `file /etc/shop/rules.json`. */
  readonly name: string
  /** The newest good rules; undefined before there were any. */
  readonly current: RulesInForce | undefined
  /** The reason why the source's current content is not in force; undefined if it is. */
  readonly problem: FenbuError | undefined
  /** Calls the listener after each change of `current` or `problem`. Returns a function that unsubscribes. */
  subscribe(listener: (source: RuleSource) => void): () => void
  /**
   * Resolves with the first good rules. Rejects if the first rules are invalid, or with `GOVERNANCE_RULES_UNREACHABLE`
   * after the timeout.
   */
  ready(options?: RuleReadyOptions): Promise<RulesInForce>
  /** Stops watching; `current` stays. */
  close(): Promise<void>
}
