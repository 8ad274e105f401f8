import { randomBytes } from 'node:crypto'
import { TIMER_MS_MAX } from '../../base/index.ts'
import { retryDelayMs } from '../core/index.ts'
import { Repeater } from '../repeater.ts'
import type { RegistryContext } from './registry-context.ts'
import { unlessMissing } from './tree-errors.ts'

/**
 * Deletes the znodes of registrations that ended during a registry outage. They are ephemeral, but the session may last
 * as long as the process, so they are removed as soon as the registry answers again.
 */
export class OrphanedNodes {
  readonly #context: RegistryContext
  readonly #paths = new Set<string>()
  readonly #repeater: Repeater
  readonly #end = new AbortController()
  #attempt = 0

  constructor(context: RegistryContext) {
    this.#context = context
    this.#repeater = new Repeater(() => this.#sweep())
  }

  add(path: string): void {
    this.#paths.add(path)
    this.#repeater.kick()
  }

  /** Stops retrying. Remaining znodes expire with the session. */
  async close(): Promise<void> {
    this.#end.abort()
    await this.#repeater.stop()
    this.#context.recovered(this)
  }

  async #sweep(): Promise<number> {
    try {
      for (const path of [...this.#paths]) {
        await unlessMissing(this.#context.client.delete(path, { signal: this.#end.signal }))
        this.#paths.delete(path)
      }
      this.#attempt = 0
      this.#context.recovered(this)
      return TIMER_MS_MAX
    } catch (error) {
      this.#context.report(this, error)
      return retryDelayMs(this.#attempt++, randomBytes(4).readUInt32BE())
    }
  }
}
