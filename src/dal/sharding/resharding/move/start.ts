// The start of the commands that change a layout: the lock, and the recorded layout of each source.
import { shownError } from '../../../../platform/base/index.ts'
import type { SchemaLock } from '../../../engines/session.ts'
import { type Entry, readEntries } from '../../ddl/ddl-journal.ts'
import { type LayoutRecord, mismatch, readRecord } from '../../layout/layout-record.ts'
import {
  type CommandOptions,
  type Configured,
  clusterOf,
  configuredBy,
  isDriverError,
  noLayoutIn,
} from '../command.ts'
import { failed } from './engine.ts'
import { MoveSources, type Waiting } from './sources.ts'

/** The recorded state when a command starts. */
export interface Start extends Configured {
  readonly sources: MoveSources
  /** By source. The first is changed first and becomes ready last. */
  readonly records: readonly [LayoutRecord, ...(LayoutRecord | undefined)[]]
  readonly entries: readonly Entry[]
}

/** Runs `action` under the `locks` of the first source. */
export async function withLock<Result>(
  options: CommandOptions,
  waiting: Partial<Waiting>,
  action: (start: Start) => Promise<Result>,
  locks: readonly SchemaLock[] = ['migration'],
): Promise<Result> {
  const cluster = clusterOf(options)
  const sources = new MoveSources(cluster, waiting)
  try {
    return await cluster.sources[0]!.pool.use(async (session) => {
      // Closing the pool releases them.
      for (const lock of locks) await session.setMigrationLock!(true, lock)
      const records = await readRecords(sources)
      const { layout, local } = configuredBy(options, records[0])
      return action({ sources, layout, local, records, entries: await sources.use(0, readEntries) })
    })
  } catch (error) {
    throw isDriverError(error) ? failed(shownError(error), error) : error
  } finally {
    await cluster.close()
  }
}

/** Fails unless each URL leads to its own source, or to a new one. */
async function readRecords(sources: MoveSources): Promise<Start['records']> {
  const { names } = sources
  const [old, ...others] = await Promise.all(names.map((_, source) => sources.use(source, readRecord)))
  if (!old || old.state === 'creating') throw failed(noLayoutIn(names[0]!))
  if (old.sources.some((name, at) => names[at] !== name))
    throw failed(
      `the recorded sources are ${old.sources.join(', ')}; keep them in that order, and add new ones at the end`,
    )

  for (const [source, record] of [old, ...others].entries()) {
    const name = names[source]
    const isNew = source >= old.sources.length
    if (record ? record.id !== old.id || record.source !== name : !isNew)
      throw mismatch(
        `${name} ${record ? `has the layout of ${record.source}, or of another set of shards` : 'has no recorded layout'}; correct its URL`,
      )
    // Its rows may be the only ones.
    if (
      record &&
      old.state !== 'cleaning' &&
      (record.state === 'cleaning' || (isNew && record.state === 'ready'))
    )
      throw mismatch(
        `${name} has a later layout than ${names[0]}; restore all sources from backups of the same time`,
      )
  }
  return [old, ...others]
}
