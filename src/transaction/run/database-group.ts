import { invalidOption } from '../../platform/base/index.ts'
import { identityOf } from '../../platform/frameworks/index.ts'
import { useDeclaredReserve } from '../../sql/internal.ts'
import type { TransactionsOptions } from '../options.ts'
import type { DatabaseHandle } from '../resource/handle.ts'
import { DATABASE_GROUP } from './database-group-key.ts'
import type { Transaction } from './transaction.ts'

/** One handle that stands for several databases, such as a sharded Kysely instance. Each member is a branch of its own. */
export interface DatabaseGroup<Manager = unknown> {
  /** The members with their names. A group of one may use the empty name. */
  members(): Promise<readonly (readonly [name: string, handle: DatabaseHandle])[]>
  /** Called once `connect` has succeeded. */
  attach(transactions: Manager): void
  /** Makes the result of `tx.use`. `onCommit` registers a listener that runs before `run` resolves. */
  join(tx: Transaction, onCommit: (listener: () => void) => void): Promise<unknown>
}

const firstMembers = new WeakMap<object, DatabaseHandle>()

export function groupOf(handle: unknown): DatabaseGroup | undefined {
  return (handle as { introspection?: { [DATABASE_GROUP]?: DatabaseGroup } } | null)?.introspection?.[
    DATABASE_GROUP
  ]
}

/** The database that keeps the idempotency keys and barrier rows of a group; any other handle itself. */
export function firstMemberOf(handle: DatabaseHandle): DatabaseHandle {
  return (groupOf(handle) && firstMembers.get(identityOf(handle))) ?? handle
}

/** Replaces each group among the databases by its members, named `<group>-<member>`. */
export async function withMembers<Options extends Pick<TransactionsOptions, 'databases' | 'keys'>>(
  options: Options,
): Promise<Options> {
  if (!Object.values(options?.databases ?? {}).some(groupOf)) return options
  const databases = new Map<string, DatabaseHandle>()
  for (const [name, handle] of Object.entries(options.databases)) {
    const members = await groupOf(handle)?.members()
    if (members) firstMembers.set(identityOf(handle), members[0]![1])
    for (const [suffix, member] of members ?? [['', handle] as const]) {
      const full = suffix === '' ? name : `${name}-${suffix}`
      if (databases.has(full))
        throw invalidOption(
          'transaction connect',
          'the name of a database',
          full,
          'a name that no other one has',
        )
      databases.set(full, member)
      // The reserve of a group holds for each of its members.
      if (members) useDeclaredReserve(handle, member)
    }
  }
  const keys = options.keys && { keys: { ...options.keys, database: firstMemberOf(options.keys.database) } }
  return { ...options, ...keys, databases: Object.fromEntries(databases) }
}
