import { invalidOption } from '../../base/index.ts'
import { inContext, NO_CONTEXT } from '../run/context.ts'
import { type DatabaseHandle, databaseOf } from './handle.ts'
import type { ResourceManager } from './resource-manager.ts'

/** Creates a resource manager for each handle. A handle may have only one name. */
export function databasesOf(
  handles: Readonly<Record<string, DatabaseHandle>>,
): ReadonlyMap<DatabaseHandle, ResourceManager> {
  const databases = new Map<DatabaseHandle, ResourceManager>()
  for (const [name, handle] of Object.entries(handles)) {
    if (databases.has(handle))
      throw invalidOption(
        'transaction connect',
        `databases.${name}`,
        handle,
        'a database that is not also given under another name',
      )
    const database = databaseOf(name, handle)
    // A pooled connection outlives the transaction, and its callbacks run in the async context in which it was created.
    databases.set(handle, { ...database, open: () => inContext(NO_CONTEXT, database.open) })
  }
  return databases
}
