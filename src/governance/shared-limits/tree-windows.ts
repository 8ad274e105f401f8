import type { ZooKeeperEngine } from '../../coordination/shared.ts'
import { isFenbuError, unlessCode } from '../../platform/base/index.ts'
import type { Stat } from '../../protocols/zookeeper/index.ts'
import { CONFLICTS, EMPTY, pathOf, ROOT, type TreeCall, withinTime } from './tree-requests.ts'
import type { WindowCount, WindowRequest, WindowStore } from './window-store.ts'

/** Time for which the server keeps a counter beyond its window, in ms, so that it deletes none that a take is replacing. */
const TTL_MARGIN_MS = 60_000

/**
 * Windows in znodes of a fenbu server. The counter `/fenbu/limits/<window>/count` has no data. A take writes to it without
 * a condition, and the reply has all that it needs: the version is the count, the creation time is the start of the window,
 * and the modification time is the server's clock. Concurrent takes therefore never conflict within a window.
 *
 * The first take of a window replaces the counter. The counter's version changes with every take and repeats in every
 * window, so the condition of that transaction is the version of the parent, a container that is written once per window.
 */
export class TreeWindows implements WindowStore {
  readonly #engine: ZooKeeperEngine

  constructor(engine: ZooKeeperEngine) {
    this.#engine = engine
  }

  count(request: WindowRequest, timeoutMs: number): Promise<WindowCount> {
    return withinTime(this.#engine, timeoutMs, (call) => this.#count(request, call))
  }

  async reset(window: string, timeoutMs: number): Promise<void> {
    await withinTime(this.#engine, timeoutMs, (call) =>
      unlessCode(this.#engine.client.delete(counterOf(window), call), 'COORDINATION_NO_NODE'),
    )
  }

  isFull(error: unknown): boolean {
    return (
      isFenbuError(error, 'COORDINATION_QUOTA_EXCEEDED') ||
      isFenbuError(error, 'COORDINATION_TOO_MANY_IN_FLIGHT')
    )
  }

  async #count(request: WindowRequest, call: TreeCall): Promise<WindowCount> {
    const { window, windowMs } = request
    const increment = (): Promise<Stat | undefined> =>
      unlessCode(this.#engine.client.set(counterOf(window), EMPTY, call), 'COORDINATION_NO_NODE')

    let ended = await increment()
    if (ended && ended.mtimeMs - ended.ctimeMs < windowMs) return countOf(ended, windowMs)

    while (!(await this.#begin(request, ended, call))) {
      // Another take has begun a window during this call. It counts even if it is short and has ended meanwhile.
      const counter = await increment()
      if (counter && counter.czxid !== ended?.czxid) return countOf(counter, windowMs)
      ended = counter
    }
    return { count: 1, resetMs: windowMs }
  }

  /** Begins a window in the place of the one that has ended, if any. Returns false after a conflict. */
  async #begin(request: WindowRequest, ended: Stat | undefined, call: TreeCall): Promise<boolean> {
    const { client } = this.#engine
    const path = pathOf(request.window)
    const counter = counterOf(request.window)
    const parent = await client.exists(path, call)
    // `pzxid` is the last change of the children, so another value means that the counter was replaced or reset.
    if (ended && parent?.pzxid !== ended.czxid) return false

    try {
      await client.multi(
        [
          parent
            ? { type: 'set', path, data: EMPTY, version: parent.version }
            : { type: 'create', path, data: EMPTY, mode: 'container' },
          ...(ended ? [{ type: 'delete', path: counter } as const] : []),
          { type: 'create', path: counter, data: EMPTY, ttlMs: request.windowMs + TTL_MARGIN_MS },
        ],
        call,
      )
      return true
    } catch (error) {
      if (!isFenbuError(error) || !CONFLICTS.includes(error.code)) throw error
      if (!parent && error.code === 'COORDINATION_NO_NODE') await client.ensure(ROOT, EMPTY, call)
      return false
    }
  }
}

function counterOf(window: string): string {
  return `${pathOf(window)}/count`
}

/** A version is a signed 32-bit number that wraps around. */
function countOf({ version, ctimeMs, mtimeMs }: Stat, windowMs: number): WindowCount {
  return { count: (version >>> 0) + 1, resetMs: Math.max(1, ctimeMs + windowMs - mtimeMs) }
}
