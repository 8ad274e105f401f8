import { rpcError } from '../errors/errors.ts'
import type { FrameFields } from '../wire/frames.ts'
import { findMethod, unknownMethod } from './method-lookup.ts'
import type { ProvidedMethod, ServiceTable } from './service-table.ts'

/** Methods that one connection may name. */
export const DEFINITIONS_MAX = 1024
/** Characters of the names that this process has not: they are kept for when it has, and cost memory until then. */
const UNKNOWN_CHARS_MAX = 32_768

interface Definition {
  readonly fields: FrameFields<'DEFINE'>
  /** The table's revision that `method` was looked up in. */
  revision: number
  method: ProvidedMethod | undefined
}

/** Method ids of one connection: names travel once, then two bytes stand for them. */
export class Definitions {
  readonly #table: ServiceTable
  readonly #definitions: Definition[] = []
  #unknownChars = 0

  constructor(table: ServiceTable) {
    this.#table = table
  }

  /** Ids come in order from 0. Throws what closes the connection. */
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
        `definitions of methods that are not here, of ${this.#unknownChars} characters; at most ${UNKNOWN_CHARS_MAX}`,
      )
  }

  /** The method behind an id. Throws `RPC_NO_SUCH_SERVICE` or `RPC_NO_SUCH_METHOD`. */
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

/** The same names in the texts of this process instead of those that the peer sent. */
function ownTexts({ service, name }: ProvidedMethod, fields: FrameFields<'DEFINE'>): FrameFields<'DEFINE'> {
  return { ...fields, service: service.service, group: service.group, method: name }
}
