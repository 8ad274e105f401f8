// The table `fenbu_layout` of each source: docs/internals/dal.md describes it.
import { isFenbuError } from '../../../platform/base/index.ts'
import { ast, dalError, type Layout, type Shard, specOf, type TableSpec } from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import { createOwnTable, run, runUnindexed, tableExists } from './own-tables.ts'

const { raw, value } = ast

/** The version of a layout of `sharded()`. */
export const VERSION = 1
/** The version of a plain layout, whose tables have no suffixes. */
export const PLAIN_VERSION = 2
/**
 * The stored version while a rebalance corrects a placement. The version
 * of the layout is then stored as `layoutVersion`. Only `readRecord` and `writeRecord` see that form.
 */
const CORRECTING_VERSION = 3
/** A process reads the record of a source again before it uses that source, if its last read is older than this. */
export const RECHECK_MS = 1_000

export interface LayoutRecord {
  readonly version: number
  /** Shared by the sources that belong together. */
  readonly id: string
  /** The name of the source that holds this record. */
  readonly source: string
  /** `creating`: the other sources may have no record yet. */
  readonly state: 'creating' | 'ready' | 'copying' | 'cleaning'
  readonly sources: readonly string[]
  readonly tables: Readonly<Record<string, TableSpec>>
  /** During `fenbu dal extend`, the earlier `to` of each extended table. The periods from that date on take no inserts yet. */
  readonly closedFrom?: Readonly<Record<string, string>> | undefined
  /**
   * The layout that a rebalance leads to. `run` is `backward` once an abort has begun. A stored target without
   * `run` belongs to a rebalance that has set no fence, and that created its tables by replaying schema changes.
   */
  readonly target?: (Target & { readonly run?: 'forward' | 'backward' }) | undefined
}

export type Placement = Pick<LayoutRecord, 'sources' | 'tables'>

export interface Target extends Placement {
  /** Set if the rebalance corrects or removes an entry. For each corrected table, the actual tables that it had at the start. */
  readonly origins?: Readonly<Record<string, readonly Shard[]>> | undefined
}

export function describeLayout(layout: Layout): Placement {
  const tables = [...layout.tables.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  return {
    sources: layout.sources,
    tables: Object.fromEntries(tables.map((table) => [table.name, specOf(table)])),
  }
}

export async function readRecord(session: Session): Promise<LayoutRecord | undefined> {
  if (!(await tableExists(session, 'fenbu_layout'))) return undefined
  const text = await session.scalar('select layout from fenbu_layout')
  if (text === undefined) return undefined

  const { layoutVersion, ...record } = JSON.parse(text as string) as LayoutRecord & { layoutVersion?: number }
  if (record.version === CORRECTING_VERSION && layoutVersion) return { ...record, version: layoutVersion }
  if (record.version === VERSION || record.version === PLAIN_VERSION) return record
  throw mismatch(
    `${session.label} has a layout of version ${record.version}, and this fenbu reads up to version ${CORRECTING_VERSION}; upgrade fenbu`,
  )
}

/** Replaces `expected`, or with undefined creates the record. Does nothing if another process has changed it first. */
export async function writeRecord(
  session: Session,
  expected: LayoutRecord | undefined,
  record: LayoutRecord,
): Promise<void> {
  const text = value(storedText(record))
  if (expected) {
    await runUnindexed(
      session,
      raw`update fenbu_layout set layout = ${text} where layout = ${value(storedText(expected))}`,
    )
    return
  }
  await createOwnTable(session, 'fenbu_layout')
  await run(session, raw`insert into fenbu_layout values (1, ${text})`).catch((error) => {
    if (!isFenbuError(error, 'DAL_UNIQUE_VIOLATION')) throw error
  })
}

function storedText(record: LayoutRecord): string {
  if (!record.target?.origins) return JSON.stringify(record)
  return JSON.stringify({ ...record, version: CORRECTING_VERSION, layoutVersion: record.version })
}

/** The error for a configuration of `shards()` on the databases of `sharded()`, or the reverse. */
export function otherPlacement(source: string, { version }: LayoutRecord): Error {
  const owner =
    version === PLAIN_VERSION
      ? 'shards(), whose tables have no suffixes'
      : 'sharded(), whose tables have suffixes'
  return mismatch(`${source} has the layout of ${owner}; use that function, or correct the URL`)
}

export function mismatch(message: string): Error {
  return dalError('DAL_LAYOUT_MISMATCH', message)
}
