import { isDeepStrictEqual } from 'node:util'
import type { DiscoveryService } from '@nestjs/core'
import type { App } from '../app/index.ts'
import { TOPIC_CHECK, type TopicCheck } from '../mq/shared.ts'
import { optionError } from '../platform/base/index.ts'
import { identityOf } from '../platform/frameworks/index.ts'
import { warn } from '../platform/telemetry/index.ts'
import { isTopicToken } from './injection.ts'

/** A provider or controller, as `DiscoveryService` lists it. */
export type Wrapper = ReturnType<DiscoveryService['getProviders']>[number]

/** The options of the queue and topic handles that `forFeature` has made, by `identityOf`. */
const listedOptions = new WeakMap<object, object>()

/** Records the options with which `forFeature` made a handle, and returns the handle. */
export function listedWith<Handle extends object>(options: object, handle: Handle): Handle {
  // A test's substitute for the application may return no handle.
  if (Object(handle) === handle) listedOptions.set(identityOf(handle), options)
  return handle
}

/**
 * Reports a topic that one module lists without an exchange, while another module or `transactions.topics` gives it one. That
 * module would use the default exchange unnoticed. With only the option `exchange` it is a warning, because a module that merely
 * subscribes may rely on the other entry.
 */
export function checkListedTopics(wrappers: readonly Wrapper[], app: App): void {
  // A test may have replaced the others.
  const listed = wrappers.filter(
    ({ token, instance }) => isTopicToken(token) && optionsOf(instance) !== undefined,
  )
  const hasExchange = (topic: object): boolean =>
    Reflect.get(optionsOf(topic) ?? {}, 'exchange') !== undefined

  for (const { token, instance } of listed) {
    if (hasExchange(instance)) continue

    // Without options, `app.topic` returns the handle of `transactions.topics` each time, and otherwise a new one.
    const inModules = listed.filter((each) => each.token === token).map((each) => each.instance)
    const inTransactions = app.topic(instance.name)
    const others = [
      ...inModules.filter(hasExchange),
      ...(inTransactions === app.topic(instance.name) ? [inTransactions] : []),
    ]
    if (others.every((other) => isDeepStrictEqual(checkOf(other)?.route, checkOf(instance)?.route))) continue

    const problem = `forFeature lists ${String(token)} without the exchange that it has elsewhere, so it would use another one; if transactions.topics has the topic, list only its name, and otherwise give every entry the same exchange and routing options`
    throw optionError('OPTION_INVALID', problem)
  }
}

/** Undefined if a test has replaced the application. */
function checkOf(topic: unknown): TopicCheck | undefined {
  return Object(topic)[TOPIC_CHECK]
}

/**
 * Chooses the handle from which `consumer` consumes, among those that modules list under `token`. An entry with options
 * comes before a bare name, and one of the consumer's own module before the others. Undefined if no module lists it.
 */
export function handleFor(consumer: Wrapper, token: string, wrappers: readonly Wrapper[]): unknown {
  const listed = wrappers.filter((each) => each.token === token)
  const configured = listed.filter(({ instance }) => Object.keys(optionsOf(instance) ?? {}).length > 0)
  const eligible = configured.length > 0 ? configured : listed
  const direct = eligible.filter(({ host }) => host !== undefined && consumer.host?.imports.has(host))
  const visible = visibleModules(consumer)
  const own = direct.length > 0 ? direct : eligible.filter(({ host }) => visible.has(host))

  // Sorted, so that the order of imports does not decide between the entries of other modules.
  const importerOf = ({ host }: Wrapper): string =>
    wrappers.find((each) => host !== undefined && each.host?.imports.has(host))?.host?.name ?? ''
  const [chosen, ...others] = (own.length > 0 ? own : eligible).toSorted((a, b) =>
    importerOf(a).localeCompare(importerOf(b), 'en'),
  )
  if (chosen === undefined) return undefined

  const options = optionsOf(chosen.instance) ?? {}
  if (others.some(({ instance }) => !isDeepStrictEqual(optionsOf(instance) ?? {}, options)))
    warn(
      `forFeature lists ${token} with different options, and ${String(consumer.name)} consumes with those of ${importerOf(chosen)}; list it once in the module of ${String(consumer.name)}`,
      { type: 'FenbuNestOptions' },
    )
  return chosen.instance
}

/** The modules that a provider's module imports, and those that these export in turn. */
function visibleModules({ host }: Wrapper): ReadonlySet<Wrapper['host']> {
  const visible = new Set(host?.imports)
  for (const module of visible)
    for (const imported of module.imports) if (module.exports.has(imported.metatype)) visible.add(imported)
  return visible
}

function optionsOf(handle: unknown): object | undefined {
  return listedOptions.get(identityOf(Object(handle)))
}
