import type { Workflows, WorkflowsOptions } from '../workflow/index.ts'

/** Workflows whose clock a test can move forward. */
export interface TestWorkflows<Client = unknown> extends Workflows<Client> {
  /**
   * Skips `ms` milliseconds. It stops at each timeout, retry and tick on the way, and resolves when no run is due or running.
   * `advance(0)` only waits for that. The clock of `Date` and of SQL does not move.
   */
  advance(ms: number): Promise<void>
}

/**
 * Like `openWorkflows` of `fenbu/workflow`, for tests. The function is replayed after every operation, which exposes code that is not
 * deterministic. Each step that succeeds runs a second time, as after a crash, which exposes steps that are not idempotent. Schedules
 * do not catch up on earlier ticks, and finished runs are kept unless `retentionMs` is given.
 */
export async function testWorkflows<Client extends object>(
  client: Client,
  options: WorkflowsOptions = {},
): Promise<TestWorkflows<Client>> {
  const { openSkippingTime } = await import('../workflow/internal.ts')
  return openSkippingTime(client, options, true)
}
