import { ERROR_CODE } from '../../../../protocols/zookeeper/index.ts'

/** The reasons for refusing a client, which `mntr` shows with the prefix `zk_refused_`. */
export type Refusal =
  | 'client_ahead'
  | 'credentials'
  | 'malformed_request'
  | 'quota'
  | 'sasl'
  | 'server_cut_off'
  | 'session_or_password'
  | 'too_many_logins'
  | 'tree_full'
  | 'unauthenticated'
  | 'unknown_operation'
  | 'word'

/** The counters that `srvr` and `mntr` report, since the server was opened. */
export class ServerStatistics {
  /** Packet counts. */
  received = 0
  sent = 0
  connections = 0
  /** Number of closed connections, by error code. */
  readonly ended: Map<string, number> = new Map()
  readonly refused: Map<Refusal, number> = new Map()
  #answered = 0
  #latencySumMs = 0
  #latencyMinMs = Number.POSITIVE_INFINITY
  #latencyMaxMs = 0

  /** Records an answered request and its latency. */
  answered(latencyMs: number): void {
    this.sent++
    this.#answered++
    this.#latencySumMs += latencyMs
    if (latencyMs < this.#latencyMinMs) this.#latencyMinMs = latencyMs
    if (latencyMs > this.#latencyMaxMs) this.#latencyMaxMs = latencyMs
  }

  refuse(why: Refusal): void {
    this.refused.set(why, (this.refused.get(why) ?? 0) + 1)
  }

  /**
   * Counts two errors as refusals. The others are ordinary replies, or are counted where their connection is closed.
   */
  replied(error: number): void {
    if (error === ERROR_CODE.MARSHALLING) this.refuse('malformed_request')
    else if (error === ERROR_CODE.QUOTA_EXCEEDED) this.refuse('tree_full')
  }

  get latencyMs(): { readonly min: number; readonly average: number; readonly max: number } {
    const none = this.#answered === 0
    return {
      min: none ? 0 : this.#latencyMinMs,
      average: none ? 0 : this.#latencySumMs / this.#answered,
      max: this.#latencyMaxMs,
    }
  }
}
