import type { ApplicationConfig } from '@nestjs/core'
import { optionError } from '../platform/base/index.ts'
import { methodsOf, type Served } from './decorators.ts'
import { decoratedParameters, type EnhancerKind, enhancersOf, enhancersOfAll, nameOf } from './metadata.ts'
import { versionsOf } from './method-versions.ts'
import { globalEnhancers } from './pipeline/scope.ts'

/** Refuses the enhancers and parameter decorators that would apply to the served methods only with `pipeline: true`. */
export function checkNothingSkipped(served: readonly Served[], config: ApplicationConfig): void {
  if (served.length === 0) return

  // Global filters are left out, because they exist to write HTTP responses.
  const skipped = new Set([
    ...(['guards', 'pipes', 'interceptors'] as const).flatMap((kind) => [
      ...boundTo(served, kind),
      ...globalFor(served, kind, config),
    ]),
    ...boundTo(served, 'filters'),
    ...served.flatMap(parameterDecoratorsOf),
  ])
  if (skipped.size === 0) return
  throw optionError(
    'OPTION_INVALID',
    `the methods of @Provide, @Consume and @Subscribe would skip: ${[...skipped].join('; ')}. Set the option pipeline of FenbuModule: true to run them for calls and messages, or false if they are meant only for HTTP`,
  )
}

function boundTo(served: readonly Served[], kind: EnhancerKind): string[] {
  return served.flatMap(({ owner: { instance }, declaration }) => [
    ...described(enhancersOf(kind, instance.constructor), nameOf(instance)),
    ...methodsOf(declaration).flatMap((method) => {
      const { own, overridden } = versionsOf(instance, method)
      return described(enhancersOfAll(kind, [...own, ...overridden]), `${nameOf(instance)}.${String(method)}`)
    }),
  ])
}

function globalFor(served: readonly Served[], kind: EnhancerKind, config: ApplicationConfig): string[] {
  const [instances, scoped] = globalEnhancers(config, kind)
  const classes = new Set(served.map(({ owner }) => nameOf(owner.instance)))

  // A library such as nestjs-cls registers plain objects, which the user has never seen.
  const names = [...instances, ...scoped.map(({ metatype }) => metatype)]
    .map(nameOf)
    .map((name) =>
      name === 'Object' ? `one of the ${kind} that an imported module or a factory provides` : name,
    )
  return names.length === 0
    ? []
    : [`${names.join(', ')} on the whole application, including ${[...classes].join(', ')}`]
}

function parameterDecoratorsOf({ owner: { instance }, declaration }: Served): string[] {
  return methodsOf(declaration).flatMap((method) =>
    Object.values(decoratedParameters(instance, method as string | symbol)).map(
      ({ index }) => `the decorator of parameter ${index + 1} of ${nameOf(instance)}.${String(method)}`,
    ),
  )
}

function described(enhancers: readonly unknown[], where: string): string[] {
  return enhancers.length === 0 ? [] : [`${enhancers.map(nameOf).join(', ')} on ${where}`]
}
