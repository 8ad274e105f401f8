// The paths and the time limit that buckets and windows on a fenbu server have in common.
import type { ZooKeeperEngine } from '../../coordination/shared.ts'
import { runWithTimeout } from '../../platform/base/index.ts'
import { engineError } from '../../platform/engines/index.ts'
import { peerTimers } from '../../platform/host/index.ts'

/** Parent of the buckets and windows. It is written to in order to read the server's clock. */
export const ROOT = '/fenbu/limits'
export const EMPTY: Uint8Array = new Uint8Array(0)
/** The errors of a write that another client has preceded. */
export const CONFLICTS: readonly string[] = [
  'COORDINATION_BAD_VERSION',
  'COORDINATION_NODE_EXISTS',
  'COORDINATION_NO_NODE',
]

export interface TreeCall {
  readonly signal: AbortSignal
}

export function pathOf(name: string): string {
  return `${ROOT}/${encodeURIComponent(name)}`
}

/** Gives all requests of `work` one deadline, at which it fails with `ENGINE_UNREACHABLE`. */
export function withinTime<Result>(
  engine: ZooKeeperEngine,
  timeoutMs: number,
  work: (call: TreeCall) => Promise<Result>,
): Promise<Result> {
  const timedOut = (): Error =>
    engineError('ENGINE_UNREACHABLE', `${engine.url} did not answer within ${timeoutMs} ms`, {
      outcome: 'unknown',
      cause: engine.client.problem,
    })
  return runWithTimeout(peerTimers, { timeoutMs, timedOut }, (signal) => work({ signal }))
}
