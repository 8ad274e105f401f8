import type { ClientCall, ClientMethod, Paths } from './client-call.ts'
import * as operations from './index.ts'
import type { Operation } from './operation.ts'

/** The client's methods that are one operation each, as the table of operations has them. */
export type OperationMethods = AllOf<MethodOf<Table[keyof Table]>>

/** A line of the table that has a method, as those see it who know it only by its name. */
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

// The interface itself is taken out, not made again from its parts: so each method keeps its documentation.
type MethodOf<Definition> = Definition extends {
  readonly client: ClientMethod<infer Method, infer _, infer _>
}
  ? Method
  : never

/** A & B & … of A | B | …: what a function of any of them accepts must be all of them. */
type AllOf<Union> = (Union extends unknown ? (each: Union) => void : never) extends (all: infer All) => void
  ? All
  : never
