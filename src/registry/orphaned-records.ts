import type { BackgroundTask } from '../platform/base/index.ts'
import type { OwnRecord } from './driver.ts'
import type { RegistryContext } from './registry-context.ts'
import { registryTask } from './registry-task.ts'

/**
 * Removes the records of registrations that ended during a registry outage. They expire with the session, but a
 * ZooKeeper session may last as long as the process, so they are removed as soon as the registry answers again.
 */
export class OrphanedRecords {
  readonly #context: RegistryContext
  readonly #records = new Set<OwnRecord>()
  readonly #task: BackgroundTask

  constructor(context: RegistryContext) {
    this.#context = context
    this.#task = registryTask({
      run: (signal) => this.#sweep(signal),
      failed: (error) => context.report(this, error),
    })
  }

  add(record: OwnRecord): void {
    this.#records.add(record)
    this.#task.wake()
  }

  /** Stops retrying. Remaining records expire with the session. */
  async close(): Promise<void> {
    await this.#task.stop()
    this.#context.recovered(this)
  }

  async #sweep(signal: AbortSignal): Promise<undefined> {
    for (const record of this.#records) {
      await record.remove(signal)
      this.#records.delete(record)
    }
    this.#context.recovered(this)
  }
}
