import { runDetached } from '../../../platform/async-context/index.ts'
import { nodeClock } from '../../../platform/host/index.ts'
import { warn } from '../../../platform/telemetry/index.ts'
import { type MysqlEngine, mysqlReplicationFindings } from '../../../sql/connection/index.ts'

/** Least time between two checks, in ms. */
const INTERVAL_MS = 5_000

/**
 * Warns once each time that the log's server falls back from semi-synchronous replication, which the server does not tell its
 * clients. Only writes cause a check, so an idle process sends nothing, and no transaction waits for it.
 */
export class ReplicationWarning {
  readonly #engine: MysqlEngine
  #dueMs = Number.NEGATIVE_INFINITY
  #hasWarned = false

  constructor(engine: MysqlEngine) {
    this.#engine = engine
  }

  written(): void {
    const nowMs = nodeClock.monotonicMs()
    if (nowMs < this.#dueMs) return
    this.#dueMs = nowMs + INTERVAL_MS
    // The log's own statements report an outage, and a later write repeats the check.
    runDetached(() => this.#check()).catch(() => {})
  }

  async #check(): Promise<void> {
    const [found] = await mysqlReplicationFindings((text) => this.#engine.show(text))
    if (found && !this.#hasWarned)
      warn(`the decision log in ${this.#engine.url}: ${found.what}; ${found.todo}`, {
        type: 'FenbuReplication',
      })
    this.#hasWarned = found !== undefined
  }
}
