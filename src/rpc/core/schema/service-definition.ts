import {
  booleanOption,
  checkKnownOptions,
  type FenbuError,
  invalidOption,
  isStandardSchema,
  shown,
  stringOption,
} from '../../../platform/base/index.ts'
import { rpcError } from '../errors/errors.ts'
import { isLocalName } from '../services/remote-names.ts'
import { checkVersion } from '../services/version-range.ts'
import { isValueSchema } from './callback-schema.ts'
import { type AnyErrorDefinition, DefinedError } from './error-definition.ts'
import type { ErrorsOf, MethodDefinition, MethodDefinitions } from './method-definition.ts'

export interface DefineServiceOptions<Methods extends MethodDefinitions> {
  /** Semantic version. Providers register it, and consumers call compatible versions (`^1.2.0`). Default `1.0.0`. */
  readonly version?: string
  /** The definition of each method, by its name. */
  readonly methods: Methods
}

/** A service definition with any methods. */
export interface AnyServiceDefinition {
  readonly name: string
  readonly version: string
  readonly methods: MethodDefinitions
}

/** A service defined by schemas, which give both its TypeScript types and its run-time validation. */
export interface ServiceDefinition<Methods extends MethodDefinitions> extends AnyServiceDefinition {
  readonly methods: Methods
  /** True if the method declares this error. Narrows it to a union discriminated by `code`. */
  declares<Name extends keyof Methods & string>(
    method: Name,
    error: unknown,
  ): error is ErrorsOf<Methods[Name]>
}

/**
 * Defines a service with the schemas of any Standard Schema library. `provide(orders, implementation)` type-checks the
 * implementation and validates every argument and result. `service(orders)` returns a typed proxy. Throws
 * `OPTION_INVALID`, `OPTION_UNKNOWN` or `RPC_METHODS_INVALID`.
 *
 * ```ts
 * import { defineService } from 'fenbu/rpc'
 * import { z } from 'zod'
 *
 * export const orders = defineService('order', {
 *   version: '1.2.0',
 *   methods: {
 *     buy: {
 *       input: [z.string(), z.number().optional()],
 *       output: z.object({ id: z.string() }),
 *     },
 *   },
 * })
 * ```
 */
export function defineService<const Methods extends MethodDefinitions>(
  name: string,
  options: DefineServiceOptions<Methods>,
): ServiceDefinition<Methods> {
  if (typeof name !== 'string' || name.length === 0 || name.length > 80)
    throw invalidOption('defineService', 'name', name, 'a string of 1 to 80 characters')
  const where = `defineService(${shown(name)})`
  checkKnownOptions(where, options, ['version', 'methods'])
  const version = checkVersion(where, stringOption(where, 'version', options.version, '1.0.0'))
  if (typeof options.methods !== 'object' || options.methods === null)
    throw invalidOption(where, 'methods', options.methods, 'an object of methods')
  const methods = new Map(Object.entries(options.methods))
  if (methods.size === 0) throw methodsInvalid(where, 'it has no method')
  for (const [method, definition] of methods) checkMethod(where, method, definition)
  definitionsByCode(where, errorsOf(methods.values()))
  return Object.freeze({
    name,
    version,
    methods: options.methods,
    declares: <Name extends keyof Methods & string>(
      method: Name,
      error: unknown,
    ): error is ErrorsOf<Methods[Name]> =>
      error instanceof DefinedError && methods.get(method)?.errors?.includes(error.definition) === true,
  })
}

/** The errors that the methods of a service declare. */
export function errorsOf(methods: Iterable<MethodDefinition>): readonly AnyErrorDefinition[] {
  return [...new Set([...methods].flatMap((method) => method.errors ?? []))]
}

/** Returns the names of the idempotent methods. */
export function idempotentNames(methods: MethodDefinitions): readonly string[] {
  return Object.keys(methods).filter((name) => methods[name]!.idempotent === true)
}

/** Indexes definitions by code. Throws `OPTION_INVALID` if a code has two. */
export function definitionsByCode(
  where: string,
  definitions: readonly AnyErrorDefinition[],
): ReadonlyMap<string, AnyErrorDefinition> {
  if (!Array.isArray(definitions))
    throw invalidOption(where, 'errors', definitions, 'an array of definitions')
  const byCode = new Map<string, AnyErrorDefinition>()
  for (const definition of definitions) {
    if (typeof definition !== 'function' || typeof definition.is !== 'function')
      throw invalidOption(where, 'errors', definition, 'definitions that defineError() made')
    const other = byCode.get(definition.code)
    if (other !== undefined && other !== definition)
      throw invalidOption(where, 'errors', definition.code, 'one definition for each code; there are two')
    byCode.set(definition.code, definition)
  }
  return byCode
}

function checkMethod(service: string, name: string, definition: MethodDefinition): void {
  const where = `${service} ${name}`
  if (name === '' || name.length > 80 || isLocalName(name) || name in Object.prototype)
    throw methodsInvalid(service, `a method cannot be called ${shown(name)}`)
  if (typeof definition !== 'object' || definition === null)
    throw invalidOption(service, name, definition, 'an object such as { input: [], output: schema }')
  checkKnownOptions(where, definition, ['input', 'output', 'stream', 'errors', 'idempotent'])
  const { input = [], output, stream, errors = [], idempotent } = definition
  if (!Array.isArray(input))
    throw invalidOption(where, 'input', input, 'an array, one schema for each argument')
  for (const [at, schema] of input.entries()) checkSchema(where, `input[${at}]`, schema)
  if (output !== undefined) checkValueSchema(where, 'output', output)
  if (stream !== undefined) checkValueSchema(where, 'stream', stream)
  if (output !== undefined && stream !== undefined)
    throw methodsInvalid(service, `${name} has output and stream; a method has one of them`)
  definitionsByCode(where, errors)
  booleanOption(where, 'idempotent', idempotent, false)
}

function checkSchema(where: string, name: string, schema: unknown): void {
  if (!isStandardSchema(schema))
    throw invalidOption(where, name, schema, 'a schema that follows Standard Schema, such as one of zod')
}

function checkValueSchema(where: string, name: string, schema: unknown): void {
  checkSchema(where, name, schema)
  if (!isValueSchema(schema))
    throw invalidOption(where, name, 'callback()', 'a schema of a value: only arguments are functions')
}

function methodsInvalid(where: string, why: string): FenbuError {
  return rpcError('RPC_METHODS_INVALID', `${where}: ${why}`)
}
