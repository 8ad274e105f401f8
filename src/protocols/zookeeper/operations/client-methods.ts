import type { ClientCall, ClientMethod, Paths } from './client-call.ts'
import * as operations from './index.ts'
import type { Operation } from './operation.ts'

/** The client methods that map to one operation each. */
export type OperationMethods = AllOf<MethodOf<Table[keyof Table]>>

/** An operation that defines a client method, with its types erased. */
export interface OperationWithMethod extends Operation<unknown, unknown> {
  readonly client: {
    readonly name: string
    readonly options?: readonly string[]
    call(paths: Paths, ...args: never[]): ClientCall<unknown, unknown, unknown>
  }
}

export const OPERATIONS_WITH_METHOD: readonly OperationWithMethod[] = Object.values(operations).filter(
  (operation) => 'client' in operation,
)

type Table = typeof operations

// The interface is extracted, not rebuilt, so that each method keeps its documentation.
type MethodOf<Definition> = Definition extends {
  readonly client: ClientMethod<infer Method, infer _, infer _>
}
  ? Method
  : never

/** Converts the union A | B | … into the intersection A & B & …. */
type AllOf<Union> = (Union extends unknown ? (each: Union) => void : never) extends (all: infer All) => void
  ? All
  : never
