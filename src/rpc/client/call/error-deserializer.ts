import { type FenbuError, isFenbuError } from '../../../base/index.ts'
import { type AnyErrorDefinition, DefinedError, definitionsByCode, RemoteError } from '../../core/index.ts'
import { andThen, validate } from '../../validation.ts'

/**
 * The errors that a consumer knows, by code. What comes from the wire is looked up here and names nothing else; an
 * error whose data its schema refuses stays the `RemoteError` that came.
 */
export class ErrorDeserializer {
  readonly #definitions: ReadonlyMap<string, AnyErrorDefinition>

  /** Throws `OPTION_INVALID`. */
  constructor(where: string, definitions: readonly AnyErrorDefinition[]) {
    this.#definitions = definitionsByCode(where, definitions)
  }

  /** Hands the error on as its definition makes it: at once, unless its schema takes time. */
  deserialize(error: unknown, deliver: (error: unknown) => void): void {
    const typed = this.#typed(error)
    if (typed instanceof Promise) void typed.then(deliver, () => deliver(error))
    else deliver(typed)
  }

  #typed(error: unknown): unknown {
    const remote = remoteOf(error)
    const definition = remote && this.#definitions.get(remote.code)
    if (definition === undefined) return error
    try {
      return typedError(definition, error as FenbuError, remote!.details)
    } catch {
      return error
    }
  }
}

/** What the provider said, also where an earlier attempt of the call made the outcome unknown. */
function remoteOf(error: unknown): RemoteError | undefined {
  if (error instanceof RemoteError) return error
  if (!isFenbuError(error) || !(error.cause instanceof RemoteError)) return undefined
  return error.cause.code === error.code ? error.cause : undefined
}

function typedError(definition: AnyErrorDefinition, error: FenbuError, data: unknown): unknown {
  const typed = (value: unknown): FenbuError =>
    new DefinedError(definition, error.outcome, error.message, value)
  if (definition.schema === undefined) return typed(data)
  return andThen(validate(definition.schema, data), (validation) =>
    validation.issues === undefined ? typed(validation.value) : error,
  )
}
