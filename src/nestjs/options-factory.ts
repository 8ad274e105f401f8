import { type FactoryProvider, Inject, Optional } from '@nestjs/common'
import { checkFunction, checkOptions, invalidOption } from '../platform/base/index.ts'
import type { Wrapper } from './listed-handles.ts'
import { moduleRefOf } from './pipeline/scope.ts'

/** Takes options from other providers, such as `ConfigService`. */
export interface FenbuOptionsFactory<Options> {
  /** The tokens of the factory's arguments. Their providers must be singletons. */
  readonly inject?: FactoryProvider['inject']
  /** Runs once at start-up. Each option that it returns replaces the one of that name beside it. */
  readonly useFactory?: (...injected: never[]) => Options | Promise<Options>
}

type GivenOptions = FenbuOptionsFactory<object>

/** Returns the validated `inject` of the options. */
export function dependenciesOf(
  where: string,
  { inject, useFactory }: GivenOptions,
): NonNullable<GivenOptions['inject']> {
  if (inject === undefined && useFactory === undefined) return []

  checkFunction(where, 'useFactory', useFactory)
  if (inject !== undefined && !Array.isArray(inject))
    throw invalidOption(where, 'inject', inject, 'a list of injection tokens')
  return inject ?? []
}

/** Returns the fixed options together with those of the factory. */
export async function resolveOptions(
  where: string,
  given: GivenOptions,
  injected: readonly unknown[],
): Promise<object> {
  checkOptions(where, given || {}, ['useFactory', 'inject', 'the options of the call'])
  const { inject: _inject, useFactory, ...fixed } = given
  if (useFactory === undefined) return fixed

  const made: unknown = await useFactory(...(injected as never[]))
  if (typeof made !== 'object' || made === null || Array.isArray(made))
    throw invalidOption(where, 'the result of useFactory', made, 'an object with options')
  checkOptions(`${where}: the result of useFactory`, made, ['the options of the call'])
  return { ...fixed, ...made }
}

/** Like `resolveOptions`, for a decorator of `owner`. Its factory can inject the same providers as that class. */
export async function resolveDecoratorOptions(owner: Wrapper, given: GivenOptions): Promise<object> {
  const where = `a decorator of ${String(owner.name)}`
  const dependencies = dependenciesOf(where, given)
  if (dependencies.length === 0) return await resolveOptions(where, given, [])

  // `ModuleRef.get` searches either one module or all of them. Only `create` follows the module's imports.
  class FenbuDecoratorOptions {
    readonly injected: readonly unknown[]

    constructor(...injected: unknown[]) {
      this.injected = injected
    }
  }
  for (const [at, each] of dependencies.entries()) {
    const { token, optional } = typeof each === 'object' ? each : { token: each, optional: false }
    Inject(token)(FenbuDecoratorOptions, undefined, at)
    if (optional) Optional()(FenbuDecoratorOptions, undefined, at)
  }

  const { injected } = await moduleRefOf(owner).create(FenbuDecoratorOptions)
  return await resolveOptions(where, given, injected)
}
