// The rows of `fenbu_step` with which a rebalance resumes and is undone: docs/internals/dal.md.
import { createHash } from 'node:crypto'
import { algorithmOf, type Shard } from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import { createSteps, markDone, stateOfStep } from '../ddl-journal.ts'
import type { Placement } from '../layout-record.ts'

/** The stages of a new table. A shard stands for the copy of the rows from that old shard. */
type Stage = 'create' | Shard | 'complete' | 'foreignKeys'

export class MoveSteps {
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

export function shardsIn({ sources, tables }: Placement, table: string): readonly Shard[] {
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
