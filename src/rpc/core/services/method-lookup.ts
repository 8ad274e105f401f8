import type { FenbuError } from '../../../base/index.ts'
import { rpcError } from '../errors/errors.ts'
import type { ProvidedMethod, ServiceTable } from './service-table.ts'
import { VersionRange } from './version-range.ts'

/** A method by the names that a peer wrote. */
export interface MethodNames {
  readonly service: string
  readonly group: string
  /** A range of versions. */
  readonly version: string
  readonly method: string
}

/** The method that a peer means, in the highest version that fits; undefined if there is none. */
export function findMethod(table: ServiceTable, names: MethodNames): ProvidedMethod | undefined {
  const range = VersionRange.tryParse(names.version)
  return range && table.find(names.service, names.group, range)?.methods.get(names.method)
}

/** Why `findMethod` found none: `RPC_NO_SUCH_SERVICE` or `RPC_NO_SUCH_METHOD`. */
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
