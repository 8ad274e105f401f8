import { describeError, shown } from '../../platform/base/index.ts'
import type { Operation, Procedure } from './commands.ts'
import { excessOf } from './limits.ts'
import type { OwnedRun } from './owned-run.ts'
import { type Entry, type EntryState, type StoredError, withEntry } from './run.ts'

/** Creates the entry of an operation that begins now. The run becomes stuck if its record has no room for it. */
export function* newEntry(
  run: OwnedRun,
  index: number,
  { kind, name }: Pick<Entry, 'kind' | 'name'>,
  state: EntryState,
): Procedure<Entry> {
  const number = (run.record.journal.at(-1)?.number ?? 0) + 1
  const entry = { kind, name, state, number, startedMs: run.world.nowMs() }

  const excess = excessOf(withEntry(run.record, index, entry), labelOf(entry))
  return excess ? yield* run.markStuck(excess) : entry
}

/** Names an operation in a message. */
export function labelOf({ kind, name }: Pick<Operation, 'kind' | 'name'>): string {
  if (kind === 'clearDeadline') return 'the call of clearDeadline'
  return `the ${kind === 'all' ? 'parallel call' : kind} ${shown(name)}`
}

/** Describes a stored error to an operator. */
export function reasonOf({ code, name, message, cause, causes }: Partial<Omit<StoredError, 'data'>>): string {
  return describeError({ code, name, message, cause: causes ?? cause })
}
