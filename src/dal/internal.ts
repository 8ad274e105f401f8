export { type AdoptOptions, type AdoptResult, adopt } from './sharding/resharding/adopt/adopt.ts'
export type { CommandOptions } from './sharding/resharding/command.ts'
export { extend } from './sharding/resharding/extend.ts'
export { unguard } from './sharding/resharding/guard/insert-guards.ts'
export { abortRebalance, type RebalanceProgress, rebalance } from './sharding/resharding/rebalance.ts'
export { verify } from './sharding/resharding/verify.ts'

/** Only `fenbu dal explain` needs Kysely. */
export function loadKysely(): Promise<typeof import('kysely')> {
  return import('kysely')
}

/** It needs Kysely too. */
export async function loadPreview(): Promise<typeof import('./dialect.ts').previewWithWarnings> {
  const { previewWithWarnings } = await import('./dialect.ts')
  return previewWithWarnings
}
