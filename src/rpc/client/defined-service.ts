import { checkKnownOptions, shown } from '../../platform/base/index.ts'
import { type AnyServiceDefinition, errorsOf, InputInvalid, idempotentNames } from '../core/index.ts'
import { CHOSEN_SERVICE_OPTIONS, type ServiceOptions } from './options.ts'

/** Options for a service made by `defineService`. The definition supplies `idempotent` and `errors`. */
export type DefinedServiceOptions = Omit<ServiceOptions, 'idempotent' | 'errors'>

/** A service name with its options. */
export interface NamedService {
  readonly name: string
  readonly options: ServiceOptions
}

/** Normalizes the arguments of `service()`, which takes a name or a definition. */
export function namedService(service: string | AnyServiceDefinition, options: ServiceOptions): NamedService {
  if (
    typeof service === 'string' ||
    service === null ||
    typeof service !== 'object' ||
    !('methods' in service)
  )
    return { name: service as string, options }
  const { name, version, methods } = service
  checkKnownOptions(`service(${shown(name)})`, options, CHOSEN_SERVICE_OPTIONS)
  return {
    name,
    options: {
      version: compatibleRange(version),
      ...options,
      idempotent: idempotentNames(methods),
      errors: [...errorsOf(Object.values(methods)), InputInvalid],
    },
  }
}

/** A pre-release version matches only itself. */
function compatibleRange(version: string): string {
  return /^[\d.]+$/.test(version) ? `^${version}` : version
}
