import type { ApplicationConfig } from '@nestjs/core'
import { warnAtStart } from '../platform/telemetry/index.ts'
import { methodsOf, type Served } from './decorators.ts'
import { decoratedParameters, definedMethod, type EnhancerKind, enhancersOf, nameOf } from './metadata.ts'
import { globalEnhancers } from './pipeline/scope.ts'

/** Warns of the enhancers and parameter decorators that would apply to the served methods with `pipeline: true`. */
export function warnOfSkippedEnhancers(served: readonly Served[], config: ApplicationConfig): void {
  if (served.length === 0) return

  const guards = new Set([...boundTo(served, 'guards'), ...globalFor(served, 'guards', config)])
  if (guards.size > 0)
    warnAtStart(
      `guards do not run for the methods of @Provide, @Consume and @Subscribe, so these are skipped: ${[...guards].join('; ')}. Run them with the option pipeline: true of FenbuModule, or check the callers of services with provide.authorize or provide.interceptors`,
      'FenbuSkippedGuards',
    )

  // Global filters are left out, because they exist to write HTTP responses.
  const others = new Set([
    ...boundTo(served, 'pipes'),
    ...globalFor(served, 'pipes', config),
    ...boundTo(served, 'interceptors'),
    ...globalFor(served, 'interceptors', config),
    ...boundTo(served, 'filters'),
    ...served.flatMap(parameterDecoratorsOf),
  ])
  if (others.size > 0)
    warnAtStart(
      `pipes, interceptors, exception filters and parameter decorators do not run for the methods of @Provide, @Consume and @Subscribe, so these are skipped: ${[...others].join('; ')}. The sender supplies every argument, and results are sent unchanged. Run them with the option pipeline: true of FenbuModule`,
      'FenbuSkippedEnhancers',
    )
}

function boundTo(served: readonly Served[], kind: EnhancerKind): string[] {
  return served.flatMap(({ owner: { instance }, declaration }) => [
    ...described(enhancersOf(kind, instance.constructor), nameOf(instance)),
    ...methodsOf(declaration).flatMap((method) =>
      described(enhancersOf(kind, definedMethod(instance, method)), `${nameOf(instance)}.${String(method)}`),
    ),
  ])
}

function globalFor(served: readonly Served[], kind: EnhancerKind, config: ApplicationConfig): string[] {
  const [instances, scoped] = globalEnhancers(config, kind)
  const classes = new Set(served.map(({ owner }) => nameOf(owner.instance)))
  return described(
    [...instances, ...scoped.map(({ metatype }) => metatype)],
    `the whole application, including ${[...classes].join(', ')}`,
  )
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
