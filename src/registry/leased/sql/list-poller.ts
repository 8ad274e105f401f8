import { type BackgroundTask, onAbort } from '../../../platform/base/index.ts'
import { registryTask } from '../../registry-task.ts'
import { EMPTY_FINGERPRINT } from './registry-rows.ts'

/**
 * Time between two polls, in ms. A provider that stops keeps serving for two polls, which have to fit into
 * the second for which an RPC server waits for its registry.
 */
export const POLL_MS = 500

/** A reader of one service. */
export interface Follower {
  /** Encoded by `encodeName`. */
  readonly service: string
  /** The fingerprint of the records that it has read last. Undefined if it has to read them again. */
  fingerprint: string | undefined
  hint(): void
}

/** Returns the fingerprints of those services that have instances. */
export type ReadFingerprints = (
  services: readonly string[],
  signal: AbortSignal,
) => Promise<ReadonlyMap<string, string>>

/**
 * Detects changes of all followed services with one statement. LISTEN would be faster, but a pooler in transaction mode drops
 * notifications without an error, and an expiry sends none. A process that follows no service does not poll.
 */
export class ListPoller {
  readonly #followers = new Set<Follower>()
  readonly #readFingerprints: ReadFingerprints
  readonly #task: BackgroundTask

  constructor(readFingerprints: ReadFingerprints) {
    this.#readFingerprints = readFingerprints
    this.#task = registryTask({ run: (signal) => this.#poll(signal), failed: () => this.#failed() })
  }

  add(follower: Follower, signal: AbortSignal): void {
    this.#followers.add(follower)
    onAbort(signal, () => this.#followers.delete(follower))
    this.#task.schedule(POLL_MS)
  }

  /** Announces a change that this process has made, without the delay of a poll. */
  changed(service: string): void {
    for (const follower of this.#followers) if (follower.service === service) follower.hint()
  }

  /** Ends the backoff after an outage. */
  resume(): void {
    if (this.#task.problem !== undefined) this.#task.wake()
  }

  close(): Promise<void> {
    return this.#task.stop()
  }

  async #poll(signal: AbortSignal): Promise<number | undefined> {
    const followers = [...this.#followers]
    if (followers.length === 0) return undefined

    const services = followers.map(({ service }) => service)
    const fingerprints = await this.#readFingerprints(services, signal)
    for (const follower of followers)
      if (follower.fingerprint !== (fingerprints.get(follower.service) ?? EMPTY_FINGERPRINT)) follower.hint()
    return POLL_MS
  }

  /** The followers' own reads report the problem, and mark their lists as not live. */
  #failed(): void {
    for (const follower of this.#followers) {
      if (follower.fingerprint === undefined) continue
      follower.fingerprint = undefined
      follower.hint()
    }
  }
}
