// The start that the commands of `fenbu dal` share.
import { isFenbuError } from '../../../platform/base/index.ts'
import type { Layout } from '../../core/index.ts'
import { BASE_ENGINES } from '../../engines/base-engines.ts'
import type { BaseEngine } from '../../engines/engine.ts'
import { resolveOptions } from '../../options.ts'
import { Cluster } from '../../runtime/cluster.ts'
import type { ShardsOptions } from '../../shards/api.ts'
import { resolveShardsOptions } from '../../shards/options.ts'
import { type LayoutRecord, otherPlacement, PLAIN_VERSION } from '../layout/layout-record.ts'
import { resolveShardedOptions, type ShardedOptions, sourceNamesOf } from '../options.ts'

/** The options of `sharded()`, or those of `shards()` with or without `client`. */
export type CommandOptions = ShardedOptions | Omit<ShardsOptions, 'client'>

export interface Configured {
  readonly layout: Layout
  /** In a plain layout, the tables whose rows never move. */
  readonly local: ReadonlySet<string>
}

const WHERE = 'fenbu dal'

export function clusterOf(options: CommandOptions): Cluster<BaseEngine> {
  sourceNamesOf(WHERE, options.sources)
  // The lock, a reader and a writer may all be in one source.
  return new Cluster(
    resolveOptions(WHERE, Object.entries(options.sources), { ...options, poolSize: 3 }, BASE_ENGINES),
  )
}

/** Both kinds of options can look the same, so the record of the first source decides which they are. */
export function configuredBy(options: CommandOptions, first: LayoutRecord): Configured {
  if (first.version === PLAIN_VERSION) return resolveShardsOptions(options as ShardsOptions)
  if ('client' in options) throw otherPlacement(first.source, first)
  return { layout: resolveShardedOptions(options as ShardedOptions, BASE_ENGINES).layout, local: new Set() }
}

/** The message for a first source that has no record. */
export function noLayoutIn(source: string): string {
  return `${source} has no recorded layout; correct its URL, or start the application once with the old configuration. An existing database of a Kysely application needs fenbu dal adopt first`
}

/** A driver's error has a code. A command gives it one of its own, and lets the error of a callback pass unchanged. */
export function isDriverError(error: unknown): boolean {
  return !isFenbuError(error) && Boolean((error as { readonly code?: unknown } | null)?.code)
}
