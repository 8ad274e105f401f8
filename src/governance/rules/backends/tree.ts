import type { CoordinationClient, MultiOperation } from '../../../coordination/internal.ts'
import { FenbuError, unlessCode } from '../../../platform/base/index.ts'
import { type RulePaths, versionsOf } from '../rule-paths.ts'
import type { RuleBackend } from './rule-backend.ts'

const CONFLICT_CODES = ['COORDINATION_BAD_VERSION', 'COORDINATION_NODE_EXISTS', 'COORDINATION_NO_NODE']

/** Rules in znodes. */
export function treeBackend(
  client: CoordinationClient,
  paths: RulePaths,
  close: () => Promise<void> = async () => {},
): RuleBackend {
  /** The listener of the watch, while one is set that has not fired. */
  let watching: (() => void) | undefined
  return {
    location: paths.current,
    async current(signal) {
      const found = await unlessMissing(client.get(paths.current, signal && { signal }))
      return found && { data: found.data, revision: String(found.stat.version) }
    },
    versions: async () => versionsOf((await unlessMissing(client.children(paths.history)))?.children ?? []),
    read: async (version) => (await unlessMissing(client.get(paths.version(version))))?.data,
    async replace({ before, version, data, expired }) {
      await client.ensure(paths.history)
      const operations: MultiOperation[] = [
        before
          ? { type: 'set', path: paths.current, data, version: Number(before.revision) }
          : { type: 'create', path: paths.current, data },
        { type: 'create', path: paths.version(version), data },
        ...expired.map((old): MultiOperation => ({ type: 'delete', path: paths.version(old) })),
      ]
      try {
        await client.multi(operations)
        return true
      } catch (error) {
        if (error instanceof FenbuError && CONFLICT_CODES.includes(error.code)) return false
        throw error
      }
    },
    async watch(listener, signal) {
      if (watching) return
      const fired = (): void => {
        watching = undefined
        listener()
      }
      watching = fired
      try {
        await client.exists(paths.current, { watch: fired, signal })
      } catch (error) {
        watching = undefined
        throw error
      }
    },
    close() {
      // The connection may have other users, and outlive this backend.
      if (watching) client.removeWatchListener?.(watching)
      return close()
    },
  }
}

function unlessMissing<Value>(reply: Promise<Value>): Promise<Value | undefined> {
  return unlessCode(reply, 'COORDINATION_NO_NODE')
}
