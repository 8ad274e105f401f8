import type { Timer } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import type { Workflows } from '../../workflow/index.ts'
import type { ManagedWorkflows } from '../../workflow/internal.ts'

/** Starts and closes the workflows of an application in Nest's phases. `Lifecycle` calls the methods in their order here. */
export class WorkflowLifecycle {
  readonly workflows: Workflows
  /** Undefined if a test has overridden the provider. */
  readonly #controls: ManagedWorkflows | undefined
  #closeTimer: Timer | undefined

  constructor(workflows: Workflows, controls: ManagedWorkflows | undefined) {
    this.workflows = workflows
    this.#controls = controls
  }

  /** Starts the worker and the schedules. */
  start(): void {
    this.#controls?.resume()
  }

  /** The application drains its own workflows, but does not know those of a test. */
  async closeIfOverridden(): Promise<void> {
    if (this.#controls === undefined) await this.close()
  }

  /** Without this limit, a request that awaits an unfinished run would keep Nest's HTTP server open for ever. */
  closeWithin(timeoutMs: number): void {
    this.#closeTimer ??= nodeTimers.after(timeoutMs, () => void this.close())
  }

  async close(): Promise<void> {
    this.#closeTimer?.cancel()
    // A test's substitute may have only the methods that its application calls.
    await this.workflows.close?.()
  }
}
