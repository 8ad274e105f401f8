import { invalidOption } from '../../base/index.ts'
import { inContext, NO_CONTEXT } from '../run/context.ts'
import { type DatabaseHandle, databaseOf } from './handle.ts'
import type { ResourceManager } from './resource-manager.ts'

/** The databases that were handed in, each under one name. */
export function databasesOf(
  handles: Readonly<Record<string, DatabaseHandle>>,
): ReadonlyMap<DatabaseHandle, ResourceManager> {
  const databases = new Map<DatabaseHandle, ResourceManager>()
  for (const [name, handle] of Object.entries(handles)) {
    if (databases.has(handle))
      throw invalidOption('transaction connect', `databases.${name}`, handle, 'what no other name has')
    const database = databaseOf(name, handle)
    // A connection that a pool makes outlives the transaction, and calls back in the context that it was made in.
    databases.set(handle, { ...database, open: () => inContext(NO_CONTEXT, database.open) })
  }
  return databases
}
