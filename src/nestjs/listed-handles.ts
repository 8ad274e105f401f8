import { isDeepStrictEqual } from 'node:util'
import type { DiscoveryService } from '@nestjs/core'
import type { App } from '../app/index.ts'
import { TOPIC_CHECK, type TopicCheck } from '../mq/client/shared.ts'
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

/**
 * Reports a topic that one module lists without an exchange, while another module or `transactions.topics` gives it one. That
 * module would use the default exchange unnoticed. With only the option `exchange` it is a warning, because a module that merely
 * subscribes may rely on the other entry.
 */
export function checkListedTopics(wrappers: readonly Wrapper[], app: App): void {
  const listed = wrappers.filter(({ token, instance }) => isTopicToken(token) && checkOf(instance))
  for (const { token, instance } of listed) {
    const options = listedOptions.get(instance) ?? {}
    if (Reflect.get(options, 'exchange') !== undefined) continue

    // Without options, `app.topic` returns the handle of `transactions.topics`, if there is one.
    const handles = listed.filter((each) => each.token === token).map((each) => each.instance)
    const others = [...handles, app.topic(instance.name)]
      .map(checkOf)
      .filter((other) => other?.route !== checkOf(instance)?.route)
    // A custom route of its own is deliberate.
    if (others.length === 0 || checkOf(instance)?.hasCustomRoute) continue

    const problem = `forFeature lists ${String(token)} without the exchange that it has in another module or in transactions.topics, so it would use another one; give every entry the same exchange and routing options, or give them only in transactions.topics and list just the name`
    if (others.some((other) => other?.hasCustomRoute)) throw optionError('OPTION_INVALID', problem)
    warn(problem, { type: 'FenbuNestOptions' })
  }
}

/** Undefined for a test's substitute. */
function checkOf(topic: unknown): TopicCheck | undefined {
  return Object(topic)[TOPIC_CHECK]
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
