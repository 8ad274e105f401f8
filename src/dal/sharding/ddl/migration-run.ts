import {
  actualName,
  type Definition,
  idOf,
  logicalConstraintName,
  mayBeInEffect,
  replacementsOf,
  type Shard,
  type Snapshot,
  type Target,
} from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import { readDefinition } from './definitions.ts'
import { MigrationWrites } from './migration-writes.ts'

/** A journal entry, as far as a rerun needs it. */
interface Applied {
  readonly seq: number
  readonly change: { readonly sql: string; readonly after?: Snapshot | undefined }
}

/** The state of Kysely's migrator on one connection. */
export class MigrationRun {
  /** The migrator's own table: the first one that it reads. */
  table: string | undefined
  readonly writes: MigrationWrites = new MigrationWrites()
  /** The entries that this run has executed or skipped. */
  readonly seen: Set<number> = new Set()
  /** The tables that this run has created, or on which it has repeated a change that was undone. */
  readonly rebuilt: Set<string | undefined> = new Set()
  /** The entries that have replaced the effect of a skipped one. */
  readonly #replacements = new Set<number>()

  /** Replacements that the migration no longer contains, so that a change which was skipped has no effect. */
  get unreached(): number[] {
    return [...this.#replacements].filter((seq) => !this.seen.has(seq))
  }

  /** True if an actual table still has the effect of an entry of an earlier run, or of the `later` entries of that run. */
  maySkip(
    { change }: Applied,
    later: readonly Applied[],
    targets: readonly Target[],
    now: Snapshot,
  ): boolean {
    if (!change.after)
      return mayBeInEffect(
        targets,
        later.map((entry) => entry.change.sql),
        now,
      )
    const snapshots = later.map((entry) => entry.change.after ?? {})
    const replacements = replacementsOf(targets, change.after, snapshots, now)
    for (const at of replacements ?? []) this.#replacements.add(later[at]!.seq)
    return replacements !== undefined
  }
}

/** The definitions of the objects of a change in one shard, under their logical names. */
export async function readSnapshot(
  session: Session,
  targets: readonly Target[],
  shard: Shard,
): Promise<Snapshot> {
  const snapshot: Record<string, Definition> = {}
  for (const [id, object] of new Map(targets.map(({ object }) => [idOf(object), object]))) {
    const definition = await readDefinition(session, { ...object, name: actualName(object.name, shard) })
    const logical = (part: string): string =>
      part.startsWith('name ')
        ? `name ${logicalConstraintName(part.slice(5), object.name, shard.suffix)}`
        : part
    snapshot[id] = Object.fromEntries(Object.entries(definition).map(([part, text]) => [logical(part), text]))
  }
  return snapshot
}
