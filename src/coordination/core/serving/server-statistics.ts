import { ERROR_CODE } from '../wire/error-code.ts'

/** Why a client was refused something, as `mntr` shows it behind `zk_refused_`. */
export type Refusal =
  | 'client_ahead'
  | 'credentials'
  | 'malformed_request'
  | 'server_cut_off'
  | 'session_or_password'
  | 'too_many_logins'
  | 'tree_full'
  | 'unauthenticated'
  | 'unknown_operation'
  | 'word'

/** What `srvr` reports; counted since the server was opened. */
export class ServerStatistics {
  /** Packets. */
  received = 0
  sent = 0
  connections = 0
  /** Connections that ended, by the code of the reason. */
  readonly ended: Map<string, number> = new Map()
  readonly refused: Map<Refusal, number> = new Map()
  #answered = 0
  #latencySumMs = 0
  #latencyMinMs = Number.POSITIVE_INFINITY
  #latencyMaxMs = 0

  /** A request was answered, so long after it arrived. */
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

  /** Other errors are ordinary answers, or counted where their connection is ended. */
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
