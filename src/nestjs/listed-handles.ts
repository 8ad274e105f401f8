import { isDeepStrictEqual } from 'node:util'
import type { DiscoveryService } from '@nestjs/core'
import { warn } from '../platform/telemetry/index.ts'

/** A provider or controller, as `DiscoveryService` lists it. */
export type Wrapper = ReturnType<DiscoveryService['getProviders']>[number]

/** The options of the queue and topic handles that `forFeature` lists with any. */
const listedOptions = new WeakMap<object, object>()

/** Records the options with which `forFeature` made a handle, and returns the handle. */
export function listedWith<Handle extends object>(options: object, handle: Handle): Handle {
  if (Object.keys(options).length > 0) listedOptions.set(handle, options)
  return handle
}

/**
 * Chooses the handle from which `consumer` consumes, among those that modules list under `token`. An entry with options
 * comes before a bare name, and one of the consumer's own module before the others. Undefined if no module lists it.
 */
export function handleFor(consumer: Wrapper, token: string, wrappers: readonly Wrapper[]): unknown {
  const listed = wrappers.filter((each) => each.token === token)
  const configured = listed.filter(({ instance }) => listedOptions.has(instance))
  const eligible = configured.length > 0 ? configured : listed
  const own = eligible.filter(({ host }) => host !== undefined && consumer.host?.imports.has(host))

  // Sorted, so that the order of imports does not decide between the entries of other modules.
  const importerOf = ({ host }: Wrapper): string =>
    wrappers.find((each) => host !== undefined && each.host?.imports.has(host))?.host?.name ?? ''
  const [chosen, ...others] = (own.length > 0 ? own : eligible).toSorted((a, b) =>
    importerOf(a).localeCompare(importerOf(b), 'en'),
  )
  if (chosen === undefined) return undefined

  const options = listedOptions.get(chosen.instance)
  if (others.some(({ instance }) => !isDeepStrictEqual(listedOptions.get(instance), options)))
    warn(
      `forFeature lists ${token} with different options, and ${String(consumer.name)} consumes with those of ${importerOf(chosen)}; list it once in the module of ${String(consumer.name)}`,
      { type: 'FenbuNestOptions' },
    )
  return chosen.instance
}
