import { abortable, BackgroundTask, type TaskWorld, withTimeout } from '../../platform/base/index.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import type { ManagementRequest, ManagementResponse } from '../admin/index.ts'

const ATTEMPT_TIMEOUT_MS = 30_000
const RETRY_MS = 100
const RETRY_MS_MAX = 2_000
/** Longest time for which a reload waits for the deletion, in ms. */
const WAIT_MS_MAX = 5_000

/** Has the broker's leader answer a request. Returns undefined while this server has not opened its broker. */
type Manage = (request: ManagementRequest) => Promise<ManagementResponse> | undefined

/**
 * Deletes what the broker has stored under the names that a reload has removed from the configuration: their permissions, and
 * the stored user, unless a leader that had the name in its own configuration has deleted that already.
 *
 * The deletion needs the broker's log, which may have no leader or no disk space, and a reload must not depend on that. So
 * it is retried in the background.
 */
export class RemovedUsers {
  readonly #world: TaskWorld
  readonly #manage: Manage
  readonly #task: BackgroundTask
  /** The reloads whose deletion is not confirmed yet, oldest first. */
  readonly #pending: { readonly names: readonly string[]; attempted(): void }[] = []

  constructor(world: TaskWorld, manage: Manage) {
    this.#world = world
    this.#manage = manage
    this.#task = new BackgroundTask(world, {
      run: (signal) => this.#deletePending(signal),
      timeoutMs: ATTEMPT_TIMEOUT_MS,
      backoffMs: RETRY_MS,
      backoffMsMax: RETRY_MS_MAX,
      reporter: new TaskLog('deletion of the stored users that a reload has removed'),
    })
  }

  /** Resolves after the first attempt, or after `WAIT_MS_MAX`. Never rejects. */
  async delete(names: readonly string[]): Promise<void> {
    if (names.length === 0) return
    const attempt = new Promise<void>((attempted) => this.#pending.push({ names, attempted }))
    this.#task.wake()
    await withTimeout(this.#world.timers, WAIT_MS_MAX, attempt, () => undefined)
  }

  stop(): Promise<void> {
    return this.#task.stop()
  }

  async #deletePending(signal: AbortSignal): Promise<number | undefined> {
    const reloads = [...this.#pending]
    if (reloads.length === 0) return undefined
    const names = reloads.flatMap((reload) => reload.names)

    try {
      const response = this.#manage(deletionRequest(names))
      if (response === undefined) return RETRY_MS
      checkDeleted(await abortable(response, signal), names)
      this.#pending.splice(0, reloads.length)
      return undefined
    } finally {
      for (const reload of reloads) reload.attempted()
    }
  }
}

function deletionRequest(removedUsers: readonly string[]): ManagementRequest {
  return {
    removedUsers,
    method: 'DELETE',
    url: '/api/users',
    authorization: '',
    client: 'reload',
    isLoopback: false,
    body: '',
  }
}

function checkDeleted({ status, body }: ManagementResponse, names: readonly string[]): void {
  if (status < 300) return
  const reason =
    status === 401
      ? 'it has no users; give it the users file'
      : (JSON.parse(body) as { readonly reason: string }).reason
  throw new Error(`the broker's leader has not deleted ${JSON.stringify(names)}: ${reason}`)
}
