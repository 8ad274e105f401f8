import { workflowsOf } from './open.ts'
import type { WorkflowsOptions } from './options.ts'
import { Runtime } from './runtime.ts'
import type { Workflows } from './workflows.ts'

/** Workflows for an application, which starts and stops in phases. */
export interface ManagedWorkflows<Client = unknown> {
  readonly workflows: Workflows<Client>
  /** Begins to execute runs and to start ticks. Until then, a definition does not keep the process alive. */
  resume(): void
  /** Ends each `watch`, now and later, with `WORKFLOW_CLOSED`. */
  endWatches(): void
  /**
   * Like `close`, except that `result` still waits for the runs that other processes finish. `timeoutMs` replaces the default of
   * the option `drainTimeoutMs`.
   */
  drain(timeoutMs: number | undefined): Promise<void>
}

/** Like `openWorkflows`, but `start` only stores its run until `resume` is called. */
export async function openManaged<Client extends object>(
  where: string,
  client: Client,
  options: WorkflowsOptions,
): Promise<ManagedWorkflows<Client>> {
  const runtime = await Runtime.open(where, client, options)
  runtime.pause()
  return {
    workflows: workflowsOf(runtime),
    resume: () => runtime.resume(),
    endWatches: () => runtime.results.closeWatches(),
    drain: (timeoutMs) => runtime.drain(options.drainTimeoutMs ?? timeoutMs),
  }
}
