import { checkKnownOptions } from '../platform/base/index.ts'
import {
  type ClientCall,
  OPERATIONS_WITH_METHOD,
  type OperationMethods,
  type OperationWithMethod,
  type Paths,
} from '../protocols/zookeeper/index.ts'

type Method = (...args: never[]) => Promise<unknown>

/** Names of the client methods that map to one operation each. */
export const OPERATION_METHODS: readonly (keyof OperationMethods)[] = OPERATIONS_WITH_METHOD.map(
  ({ client }) => client.name as keyof OperationMethods,
)

/** Builds the client's methods from the operation table. `make` executes their calls. */
export function operationMethods(
  paths: Paths,
  make: (operation: OperationWithMethod, call: ClientCall<unknown, unknown, unknown>) => Promise<unknown>,
): OperationMethods {
  const methods = OPERATIONS_WITH_METHOD.map((operation): [string, Method] => [
    operation.client.name,
    // Async, so that invalid arguments reject like any other failure.
    async (...args) => {
      const { options = [] } = operation.client
      const call = operation.client.call(paths, ...args)
      if (call.options !== undefined)
        checkKnownOptions(call.what, call.options, ['timeoutMs', 'signal', ...options, 'isRenewal'])
      return await make(operation, call)
    },
  ])
  return Object.fromEntries(methods) as unknown as OperationMethods
}
