// The rows of `fenbu_step` with which a rebalance resumes and is undone: docs/internals/dal.md.
import { createHash } from 'node:crypto'
import { algorithmOf, type Shard } from '../../../core/index.ts'
import type { Session } from '../../../engines/session.ts'
import { createSteps, markDone, stateOfStep } from '../../ddl/ddl-journal.ts'
import type { LayoutRecord, Placement, Target } from '../../layout/layout-record.ts'

/** The stages of a new table. A shard stands for the copy of the rows from that old shard. */
type Stage = 'create' | Shard | 'complete' | 'foreignKeys'

/** Names the steps with which a command creates and fills new tables. */
export interface StepNames {
  nameOf(table: string, stage: Stage, to: Shard): string
}

export class MoveSteps implements StepNames {
  readonly #run: string

  constructor(old: Placement, { sources, tables }: Placement) {
    const text = JSON.stringify([old.sources, old.tables, { sources, tables }])
    this.#run = createHash('sha256').update(text).digest('hex').slice(0, 12)
  }

  nameOf(table: string, stage: Stage, to: Shard): string {
    const part = typeof stage === 'string' ? stage : `${stage.source}.${stage.suffix}`
    return `move/${this.#run}/${table}/${part}/${to.suffix}`
  }
}

/** Runs `action` unless the step is recorded, and records it in the same transaction. True if it ran. */
export async function once(session: Session, step: string, action: () => Promise<void>): Promise<boolean> {
  await createSteps(session)
  if (await stateOfStep(session, step)) return false
  await session.atomically(async () => {
    await action()
    await markDone(session, step)
  })
  return true
}

/** The layout from which a rebalance starts. A corrected table has its new entry already, and `origins` has its actual tables. */
export type OldLayout = LayoutRecord & Pick<Target, 'origins'>

export function oldLayoutOf(record: LayoutRecord, { tables, origins }: Target): OldLayout {
  if (!origins) return record
  const entries = Object.entries(tables).map(([name, spec]) => [
    name,
    Object.hasOwn(origins, name) ? spec : record.tables[name],
  ])
  return { ...record, tables: Object.fromEntries(entries), origins }
}

export function isCorrected({ origins = {} }: Pick<Target, 'origins'>, table: string): boolean {
  return Object.hasOwn(origins, table)
}

/** The actual tables that a table has before the rebalance. */
export function shardsIn(old: Placement & Pick<OldLayout, 'origins'>, table: string): readonly Shard[] {
  return isCorrected(old, table) ? old.origins![table]! : shardsOfEntry(old, table)
}

/** The actual tables that the entry of a table describes. */
export function shardsOfEntry({ sources, tables }: Placement, table: string): readonly Shard[] {
  const spec = tables[table]!
  if (spec.type === 'sharded') return algorithmOf(spec.algorithm, sources.length).shards
  return sources.flatMap((_, source) =>
    spec.type === 'broadcast' || spec.source === source ? [{ source, suffix: '' }] : [],
  )
}

export function without(shards: readonly Shard[], others: readonly Shard[]): Shard[] {
  return shards.filter((shard) => !others.some((other) => isSameShard(shard, other)))
}

export function isSameShard(a: Shard, b: Shard): boolean {
  return a.source === b.source && a.suffix === b.suffix
}
