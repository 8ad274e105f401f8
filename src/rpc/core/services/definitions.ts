import { rpcError } from '../errors/errors.ts'
import type { FrameFields } from '../wire/frames.ts'
import { findMethod, type MethodNames, unknownMethod } from './method-lookup.ts'
import type { ProvidedMethod, ServiceTable } from './service-table.ts'

/** Maximum number of methods that one connection may define. */
export const DEFINITIONS_MAX = 1024
/**
 * Limit on the total length of names that match no provided method. They are kept in case the method is provided later.
 */
const UNKNOWN_CHARS_MAX = 32_768

interface Definition {
  readonly fields: FrameFields<'DEFINE'>
  /** Revision of the service table in which `method` was looked up. */
  revision: number
  method: ProvidedMethod | undefined
}

/** The method ids of one connection. DEFINE sends the names once; calls then carry a two-byte id. */
export class Definitions {
  readonly #table: ServiceTable
  readonly #definitions: Definition[] = []
  #unknownChars = 0

  constructor(table: ServiceTable) {
    this.#table = table
  }

  /** Handles DEFINE. Ids must be consecutive from 0. An error closes the connection. */
  define(fields: FrameFields<'DEFINE'>): void {
    if (fields.methodId !== this.#definitions.length)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `DEFINE ${fields.methodId} where ${this.#definitions.length} is next`,
      )
    if (this.#definitions.length >= DEFINITIONS_MAX)
      throw rpcError('RPC_DEFINITION_LIMIT', `more than ${DEFINITIONS_MAX} definitions on one connection`)
    const method = findMethod(this.#table, fields)
    if (method === undefined) this.#countUnknown(fields)
    const { revision } = this.#table
    this.#definitions.push({ fields: method ? ownTexts(method, fields) : fields, revision, method })
  }

  #countUnknown({ service, group, version, method }: FrameFields<'DEFINE'>): void {
    this.#unknownChars += service.length + group.length + version.length + method.length
    if (this.#unknownChars > UNKNOWN_CHARS_MAX)
      throw rpcError(
        'RPC_DEFINITION_LIMIT',
        `definitions of unknown methods total ${this.#unknownChars} characters; the limit is ${UNKNOWN_CHARS_MAX}`,
      )
  }

  /** Returns the names of an id, or undefined if it was not defined. */
  namesOf(methodId: number): MethodNames | undefined {
    return this.#definitions[methodId]?.fields
  }

  /** Returns the method of an id. Throws `RPC_NO_SUCH_SERVICE` or `RPC_NO_SUCH_METHOD`. */
  resolve(methodId: number): ProvidedMethod {
    const definition = this.#definitions[methodId]
    if (definition === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `CALL of method id ${methodId}, which was not defined`)
    if (definition.revision !== this.#table.revision) {
      definition.method = findMethod(this.#table, definition.fields)
      definition.revision = this.#table.revision
    }
    if (definition.method === undefined) throw unknownMethod(this.#table, definition.fields)
    return definition.method
  }
}

/** Replaces the peer's strings by this process's equal ones, so that they take no memory per connection. */
function ownTexts({ service, name }: ProvidedMethod, fields: FrameFields<'DEFINE'>): FrameFields<'DEFINE'> {
  return { ...fields, service: service.service, group: service.group, method: name }
}
