import { type Clock, type FenbuError, invalidOption } from '../../../platform/base/index.ts'
import { currentCall } from '../../call-context.ts'
import {
  BUILT_IN_PREFIX,
  declareOutcome,
  describeService,
  type ProvidedService,
  rpcError,
  type ServiceDescription,
  type ServiceTable,
  STATISTICS_SERVICE,
} from '../../core/index.ts'
import { makeProvidedService } from '../schema/provided-service.ts'
import type { ServingState, ServingStatus } from './serving-state.ts'
import { recentStatistics } from './statistics.ts'

export const HEALTH_SERVICE: string = `${BUILT_IN_PREFIX}Health`
export const REFLECTION_SERVICE: string = `${BUILT_IN_PREFIX}Reflection`

/** The built-in service `fenbu.Health` of every RPC server. Both methods are idempotent. */
export interface HealthService {
  /** Returns the status of a service, or of the server if no name is given. */
  check(service?: string): Promise<ServingStatus>
  /** Streams the current status and every change. Ends after `draining`. */
  watch(service?: string): AsyncIterable<ServingStatus>
}

/** The built-in service `fenbu.Reflection`, unless the server has `reflection: false`. Both methods are idempotent. */
export interface ReflectionService {
  /** Lists the provided services, except built-in ones, with versions, groups, methods and any schemas. */
  services(): Promise<readonly ServiceDescription[]>
  /** One service, in each of its groups and versions. Fails with `RPC_NO_SUCH_SERVICE`. */
  describe(service: string): Promise<readonly ServiceDescription[]>
}

/** The services that every server has. */
export function builtInServices(
  services: ServiceTable,
  state: ServingState,
  reflection: boolean,
  clock: Clock,
): readonly ProvidedService[] {
  const health = {
    check: (service?: unknown) => state.of(nameOf('check', service)),
    watch: (service?: unknown) => state.watch(nameOf('watch', service), currentCall().signal),
  }
  const reflect = {
    services: () => services.all().map(describeService),
    describe: (service: unknown) => describe(services, nameOf('describe', service) ?? ''),
  }
  // The statistics are a service of their own, so that an `authorize` hook that opens reflection to everyone does not open them.
  // They name the methods too, so a server without reflection has none.
  const statistics = { recent: () => recentStatistics(services.all(), clock.monotonicMs()) }
  return [
    makeProvidedService(HEALTH_SERVICE, health, { idempotent: ['check', 'watch'], streams: ['watch'] }),
    ...(reflection
      ? [
          makeProvidedService(REFLECTION_SERVICE, reflect, { idempotent: ['services', 'describe'] }),
          makeProvidedService(STATISTICS_SERVICE, statistics, { idempotent: ['recent'] }),
        ]
      : []),
  ]
}

/** Throws `OPTION_INVALID` for a name with the reserved prefix. */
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
  throw refusal(rpcError('RPC_INPUT_INVALID', `${method}: the service name must be a string`))
}

/** Without a declared outcome, the caller would see `unknown`. */
function refusal(error: FenbuError): FenbuError {
  return declareOutcome(error, 'not-executed')
}
