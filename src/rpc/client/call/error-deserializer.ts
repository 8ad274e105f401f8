import type { FenbuError } from '../../../platform/base/index.ts'
import { type AnyErrorDefinition, DefinedError, definitionsByCode, RemoteError } from '../../core/index.ts'
import { andThen, validate } from '../../validation.ts'

/**
 * Rebuilds typed errors from the wire, using the definitions that the consumer knows. The code from the wire is only a
 * key into that table. An error whose data fails its schema stays a `RemoteError`.
 */
export class ErrorDeserializer {
  readonly #definitions: ReadonlyMap<string, AnyErrorDefinition>

  /** Throws `OPTION_INVALID`. */
  constructor(where: string, definitions: readonly AnyErrorDefinition[]) {
    this.#definitions = definitionsByCode(where, definitions)
  }

  /** Passes the typed error to `deliver`: synchronously, unless the schema is asynchronous. */
  deserialize(error: unknown, deliver: (error: unknown) => void): void {
    const typed = this.#typed(error)
    if (typed instanceof Promise) void typed.then(deliver, () => deliver(error))
    else deliver(typed)
  }

  #typed(error: unknown): unknown {
    if (!(error instanceof RemoteError)) return error
    const definition = this.#definitions.get(error.code)
    if (definition === undefined) return error
    try {
      return typedError(definition, error, error.details)
    } catch {
      return error
    }
  }
}

function typedError(definition: AnyErrorDefinition, error: FenbuError, data: unknown): unknown {
  const typed = (value: unknown): FenbuError =>
    new DefinedError(definition, error.outcome, error.message, value)
  if (definition.schema === undefined) return typed(data)
  return andThen(validate(definition.schema, data), (validation) =>
    validation.issues === undefined ? typed(validation.value) : error,
  )
}
