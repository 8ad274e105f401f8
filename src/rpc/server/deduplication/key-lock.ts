import { abortableWait } from '../../../platform/base/index.ts'
import { type Deadline, type KeyEntry, rpcError } from '../../core/index.ts'
import type { DeadlineTimer } from '../../deadline-timer.ts'
import type { ServerCall } from '../call/server-call.ts'

/** The locks of one service, by key. */
export interface KeyLocks {
  readonly held: Map<string, KeyLock>
  readonly deadlines: DeadlineTimer<KeyLock>
}

/**
 * The right of one call to use an idempotency key in this process. Duplicates wait for its release. From `shield` on, the
 * caller cannot cancel the call, because a caller that disconnects will retry for the result. The call is then aborted only
 * at the latest deadline of all callers.
 */
export class KeyLock implements Deadline {
  dueMs = 0
  slot = -1
  previous: Deadline | undefined
  next: Deadline | undefined
  readonly key: string
  readonly #locks: KeyLocks
  readonly #call: ServerCall
  readonly #duplicates = new Set<(entry: KeyEntry | undefined) => void>()
  #deadlineMs: number
  #isShielded = false
  /** The digest of the arguments as the caller sent them. */
  readonly #sentDigest: string
  /** True once the handler is known to receive those arguments unchanged. */
  #areArgumentsFinal = false

  constructor(locks: KeyLocks, key: string, call: ServerCall, sentDigest: string) {
    this.key = key
    this.#sentDigest = sentDigest
    this.#locks = locks
    this.#call = call
    this.#deadlineMs = call.deadline
    locks.held.set(key, this)
    call.attach(this)
  }

  /** Resolves with the entry that a duplicate replays, or with undefined if the duplicate must look the key up itself. */
  async join(duplicate: ServerCall, sentDigest: string): Promise<KeyEntry | undefined> {
    // Other arguments are refused without waiting, unless an inbox decides that.
    if (this.#areArgumentsFinal && sentDigest !== this.#sentDigest && !this.#call.isKeyInInbox)
      return { digest: this.#sentDigest, answer: undefined }

    if (duplicate.deadline > this.#deadlineMs) {
      this.#deadlineMs = duplicate.deadline
      if (this.#isShielded) this.#arm()
    }

    // The first call may hang, and a duplicate that has timed out must not keep its place on the connection.
    return await abortableWait<KeyEntry | undefined>(duplicate.signal, (resolve) => {
      this.#duplicates.add(resolve)
      return () => this.#duplicates.delete(resolve)
    })
  }

  /** Called before the key is looked up. `digest` covers the arguments of the handler. */
  shield(digest: string): void {
    this.#areArgumentsFinal = digest === this.#sentDigest
    this.#isShielded = true
    this.#call.detach(this)
    this.#call.shield()
    this.#arm()
  }

  /** The call was aborted before it reached the key, which it now never will. */
  abort(): void {
    this.release(undefined)
  }

  expire(): void {
    const { service, method } = this.#call
    this.#isShielded = false
    this.#call.unshield(
      rpcError('RPC_DEADLINE_EXCEEDED', `${service}.${method}: the deadlines of all callers have passed`),
    )
  }

  /** Lets the duplicates continue. Only the first release counts. */
  release(entry: KeyEntry | undefined): void {
    if (this.#locks.held.get(this.key) !== this) return
    this.#locks.held.delete(this.key)
    this.#locks.deadlines.remove(this)
    this.#call.detach(this)
    for (const resolve of this.#duplicates) resolve(entry)
  }

  #arm(): void {
    this.#call.deadline = this.#deadlineMs
    this.#locks.deadlines.remove(this)
    this.#locks.deadlines.add(this, this.#deadlineMs)
  }
}
