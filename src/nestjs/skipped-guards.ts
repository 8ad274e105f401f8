import type { ApplicationConfig } from '@nestjs/core'
import { warn } from '../platform/telemetry/index.ts'
import { declarationsOf, methodsOf } from './decorators.ts'
import { enhancersOf, nameOf } from './metadata.ts'

/**
 * Warns if guards of a class, of a method or of the application would apply to the decorated methods of these instances.
 * They run only with `pipeline: true`. It is one warning, because the log drops a burst of them.
 */
export function warnOfSkippedGuards(instances: readonly object[], config: ApplicationConfig): void {
  const served = instances.filter((instance) => declarationsOf(instance).length > 0)
  if (served.length === 0) return

  const skipped: string[] = []
  const report = (guards: readonly unknown[], where: string): void => {
    if (guards.length > 0) skipped.push(`${guards.map(nameOf).join(', ')} on ${where}`)
  }
  for (const instance of served) {
    report(enhancersOf('guards', instance.constructor), nameOf(instance))
    for (const method of new Set(declarationsOf(instance).flatMap(methodsOf)))
      report(enhancersOf('guards', Reflect.get(instance, method)), `${nameOf(instance)}.${String(method)}`)
  }
  const requestScoped = config.getGlobalRequestGuards().map(({ metatype }) => metatype)
  report(
    [...config.getGlobalGuards(), ...requestScoped],
    `the whole application, including ${served.map(nameOf).join(', ')}`,
  )

  if (skipped.length > 0)
    warn(
      `guards do not run for the methods of @Provide, @Consume and @Subscribe, so these are skipped: ${skipped.join('; ')}. Run them with the option pipeline: true of FenbuModule, or check the callers of services with provide.authorize or provide.interceptors`,
      { type: 'FenbuSkippedGuards' },
    )
}
