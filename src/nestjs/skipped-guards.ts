import { UseGuards } from '@nestjs/common'
import { type ApplicationConfig, Reflector } from '@nestjs/core'
import { warn } from '../platform/telemetry/index.ts'
import { declarationsOf, methodsOf } from './decorators.ts'

/**
 * Warns if guards of a class, of a method or of the application would apply to the decorated methods of these instances.
 * Nest does not run them for fenbu's calls and messages. It is one warning, because the log drops a burst of them.
 */
export function warnOfSkippedGuards(instances: readonly object[], config: ApplicationConfig): void {
  const served = instances.filter((instance) => declarationsOf(instance).length > 0)
  if (served.length === 0) return

  const guardsOf = guardReader()
  const skipped: string[] = []
  const report = (guards: readonly unknown[], where: string): void => {
    if (guards.length > 0) skipped.push(`${guards.map(nameOf).join(', ')} on ${where}`)
  }
  for (const instance of served) {
    report(guardsOf(instance.constructor), nameOf(instance))
    for (const method of new Set(declarationsOf(instance).flatMap(methodsOf)))
      report(guardsOf(Reflect.get(instance, method)), `${nameOf(instance)}.${String(method)}`)
  }
  const requestScoped = config.getGlobalRequestGuards().map(({ metatype }) => metatype)
  report(
    [...config.getGlobalGuards(), ...requestScoped],
    `the whole application, including ${served.map(nameOf).join(', ')}`,
  )

  if (skipped.length > 0)
    warn(
      `guards do not run for the methods of @Provide, @Consume and @Subscribe, so these are skipped: ${skipped.join('; ')}. Check the callers of services with provide.authorize or provide.interceptors`,
      { type: 'FenbuSkippedGuards' },
    )
}

/** Returns a function that lists the guards of a class or method. */
function guardReader(): (target: unknown) => readonly unknown[] {
  // Nest does not export the metadata key of `@UseGuards`, so it is read from a class that has no other.
  class Guarded {}
  UseGuards({ canActivate: () => true })(Guarded)
  const [key] = Reflect.getOwnMetadataKeys(Guarded)
  const reflector = new Reflector()
  return (target) => (typeof target === 'function' ? (reflector.get<unknown[]>(key, target) ?? []) : [])
}

/** The class name of a class or an instance. */
function nameOf(value: unknown): string {
  return (typeof value === 'function' ? value.name : Object(value).constructor?.name) || 'an unnamed class'
}
