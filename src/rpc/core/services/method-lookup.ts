import type { FenbuError } from '../../../platform/base/index.ts'
import type { RecentCalls } from '../calls/recent-calls.ts'
import { rpcError } from '../errors/errors.ts'
import type { ProvidedMethod, ServiceTable } from './service-table.ts'
import { VersionRange } from './version-range.ts'

/** The names of a method as sent by a peer. */
export interface MethodNames {
  readonly service: string
  readonly group: string
  /** A range of versions. */
  readonly version: string
  readonly method: string
}

/** Finds the method in the version that `ServiceTable.find` selects. Returns undefined if there is none. */
export function findMethod(table: ServiceTable, names: MethodNames): ProvidedMethod | undefined {
  const range = VersionRange.tryParse(names.version)
  return range && table.find(names.service, names.group, range)?.methods.get(names.method)
}

/** Finds the counters for a call with these names. Returns undefined if the service is not provided. */
export function recentCallsOf(table: ServiceTable, names: MethodNames): RecentCalls | undefined {
  const range = VersionRange.tryParse(names.version)
  const service = range && table.find(names.service, names.group, range)
  return service?.methods.get(names.method)?.recent ?? service?.unknownMethods
}

/** Returns the error for a failed `findMethod`: `RPC_NO_SUCH_SERVICE` or `RPC_NO_SUCH_METHOD`. */
export function unknownMethod(table: ServiceTable, names: MethodNames): FenbuError {
  const { service, group, version, method } = names
  const range = VersionRange.tryParse(version)
  if (range && table.find(service, group, range))
    return rpcError('RPC_NO_SUCH_METHOD', `service ${service} has no remote method ${JSON.stringify(method)}`)
  return rpcError(
    'RPC_NO_SUCH_SERVICE',
    `no service ${JSON.stringify(service)} ${version} in group ${JSON.stringify(group)} here; there is ${table.describe(service)}`,
  )
}
