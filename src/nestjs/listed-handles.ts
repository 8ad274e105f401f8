import { isDeepStrictEqual } from 'node:util'
import type { DiscoveryService } from '@nestjs/core'
import { optionError } from '../platform/base/index.ts'
import { warn } from '../platform/telemetry/index.ts'
import { isTopicToken } from './injection.ts'

/** A provider or controller, as `DiscoveryService` lists it. */
export type Wrapper = ReturnType<DiscoveryService['getProviders']>[number]

/** The options of the queue and topic handles that `forFeature` lists with any. */
const listedOptions = new WeakMap<object, object>()

/** Records the options with which `forFeature` made a handle, and returns the handle. */
export function listedWith<Handle extends object>(options: object, handle: Handle): Handle {
  if (Object.keys(options).length > 0) listedOptions.set(handle, options)
  return handle
}

/** The options that say how a topic uses its exchange. */
const ROUTE_OPTIONS = ['exchangeType', 'declareExchange', 'routingKey', 'routingHeaders']

/**
 * Reports a topic that one module lists with an exchange of its own, and another by its name alone. The second module would
 * subscribe on that exchange, but publish to the default one. With only `exchange` it is a warning, because a module that
 * merely subscribes may rely on that.
 */
export function checkListedTopics(wrappers: readonly Wrapper[]): void {
  const topics = wrappers.filter(({ token }) => isTopicToken(token))
  const bare = new Set(
    topics.filter(({ instance }) => !listedOptions.has(instance)).map(({ token }) => token),
  )

  for (const { token, instance } of topics.filter((each) => bare.has(each.token))) {
    const options = listedOptions.get(instance) ?? {}
    const has = (option: string): boolean => Reflect.get(options, option) !== undefined
    const problem = `forFeature lists ${String(token)} with its exchange in one module and by its name alone in another, which would publish to the default exchange; list it with the same options in both, or give them only in transactions.topics`
    if (ROUTE_OPTIONS.some(has)) throw optionError('OPTION_INVALID', problem)
    if (has('exchange')) warn(problem, { type: 'FenbuNestOptions' })
  }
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
