import { type FenbuError, invalidOption } from '../../../base/index.ts'
import { currentCall } from '../../call-context.ts'
import {
  BUILT_IN_PREFIX,
  declareOutcome,
  describeService,
  type ProvidedService,
  rpcError,
  type ServiceDescription,
  type ServiceTable,
} from '../../core/index.ts'
import { makeProvidedService } from '../schema/provided-service.ts'
import type { ServingState, ServingStatus } from './serving-state.ts'

export const HEALTH_SERVICE: string = `${BUILT_IN_PREFIX}Health`
export const REFLECTION_SERVICE: string = `${BUILT_IN_PREFIX}Reflection`

/** What every RPC server answers as `fenbu.Health`, to whoever may call it. Both methods are idempotent. */
export interface HealthService {
  /** Without a name of the server itself. */
  check(service?: string): Promise<ServingStatus>
  /** The status now and each later one. It ends with `draining`. */
  watch(service?: string): AsyncIterable<ServingStatus>
}

/** What every RPC server answers as `fenbu.Reflection`, unless `reflection: false`. Both methods are idempotent. */
export interface ReflectionService {
  /** What is provided, without the built-in services: names, versions, groups, methods, schemas where there are any. */
  services(): Promise<readonly ServiceDescription[]>
  /** One service, in each of its groups and versions. Fails with `RPC_NO_SUCH_SERVICE`. */
  describe(service: string): Promise<readonly ServiceDescription[]>
}

/** The services that every server has. */
export function builtInServices(
  services: ServiceTable,
  state: ServingState,
  reflection: boolean,
): readonly ProvidedService[] {
  const health = {
    check: (service?: unknown) => state.of(nameOf('check', service)),
    watch: (service?: unknown) => state.watch(nameOf('watch', service), currentCall().signal),
  }
  const reflect = {
    services: () => services.all().map(describeService),
    describe: (service: unknown) => describe(services, nameOf('describe', service) ?? ''),
  }
  return [
    makeProvidedService(HEALTH_SERVICE, health, { idempotent: ['check', 'watch'], streams: ['watch'] }),
    ...(reflection
      ? [makeProvidedService(REFLECTION_SERVICE, reflect, { idempotent: ['services', 'describe'] })]
      : []),
  ]
}

/** Throws `OPTION_INVALID` for a name that is the server's own. */
export function checkNotBuiltIn(service: string): void {
  if (typeof service === 'string' && service.startsWith(BUILT_IN_PREFIX))
    throw invalidOption('provide', 'service', service, `a name that does not begin with ${BUILT_IN_PREFIX}`)
}

function describe(services: ServiceTable, name: string): readonly ServiceDescription[] {
  const found = services.named(name)
  if (found.length === 0)
    throw refusal(rpcError('RPC_NO_SUCH_SERVICE', `no service ${JSON.stringify(name)} is provided here`))
  return found.map(describeService)
}

function nameOf(method: string, service: unknown): string | undefined {
  if (service === undefined || service === null) return undefined
  if (typeof service === 'string') return service
  throw refusal(rpcError('RPC_INPUT_INVALID', `${method}: the name of a service is a text`))
}

/** What a handler throws crosses with the outcome unknown, unless it says otherwise. */
function refusal(error: FenbuError): FenbuError {
  return declareOutcome(error, 'not-executed')
}
