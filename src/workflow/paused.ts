import { workflowsOf } from './open.ts'
import type { WorkflowsOptions } from './options.ts'
import { Runtime } from './runtime.ts'
import type { Workflows } from './workflows.ts'

/** Workflows for a framework, which starts and stops its application in phases. */
export interface PausedWorkflows {
  readonly workflows: Workflows
  /** Begins to execute runs and to start ticks. Until then, a definition does not keep the process alive. */
  resume(): void
  /** Like `close`, except that `result` still waits for the runs that other processes finish. */
  drain(): Promise<void>
}

/** Like `openWorkflows`, but `start` only stores its run until `resume` is called. */
export async function openPaused(
  where: string,
  client: object,
  options: WorkflowsOptions,
): Promise<PausedWorkflows> {
  const runtime = await Runtime.open(where, client, options)
  runtime.pause()
  return { workflows: workflowsOf(runtime), resume: () => runtime.resume(), drain: () => runtime.drain() }
}
